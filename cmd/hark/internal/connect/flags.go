package connect

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

// FlagAnnotation is the key in pflag.Flag.Annotations that marks a connection
// flag. The help lists these flags in a section of their own.
const FlagAnnotation = "hark_connection"

// AddFlags adds kubectl's connection flags to a command, such as --kubeconfig,
// --context and --namespace. The result receives their values.
func AddFlags(env *cmdutil.Env, cmd *cobra.Command) *Flags {
	f := &Flags{
		Env:       env,
		Overrides: clientcmd.ConfigOverrides{ClusterDefaults: clientcmd.ClusterDefaults},
	}
	cmd.Flags().FuncP("namespace", "n", env.Pick(
		"`Namespaces`, repeated or joined by commas; by default that of the context",
		"`命名空间`，可重复指定或用逗号分隔；默认用 context 中的"), f.addNamespaces)

	names := clientcmd.RecommendedConfigOverrideFlags("")
	names.ClusterOverrideFlags.APIServer.ShortName = "s" // as in kubectl

	// client-go leaves out a flag that has no name. API servers no longer accept
	// passwords, and --namespace is replaced by a flag that takes a list.
	names.AuthOverrideFlags.Username.LongName = ""
	names.AuthOverrideFlags.Password.LongName = ""
	names.ContextOverrideFlags.Namespace.LongName = ""
	localizeOverrideFlags(env, &names)

	// A separate set collects the flags that the help lists in their own
	// section.
	set := pflag.NewFlagSet("connection", pflag.ContinueOnError)
	clientcmd.BindOverrideFlags(&f.Overrides, set, names)
	set.StringVar(&f.Kubeconfig, "kubeconfig", "", env.Pick(
		"`Path` of the kubeconfig file",
		"kubeconfig 文件的`路径`"))
	set.VisitAll(func(flag *pflag.Flag) {
		flag.Annotations = map[string][]string{FlagAnnotation: {}}
		cmd.Flags().AddFlag(flag)
	})
	return f
}

// addNamespaces adds the comma-separated names of one --namespace flag.
func (f *Flags) addNamespaces(list string) error {
	// kubectl ignores an empty value too.
	if list == "" {
		return nil
	}

	for name := range strings.SplitSeq(list, ",") {
		name, err := clientcmd.RemoveNamespacesPrefix(strings.TrimSpace(name))
		if err != nil || name == "" {
			return errors.New("a namespace may not be empty")
		}
		if !slices.Contains(f.Namespaces, name) {
			f.Namespaces = append(f.Namespaces, name)
		}
	}

	f.Overrides.Context.Namespace = f.Namespaces[0]
	return nil
}

// localizeOverrideFlags replaces the help of client-go's flags, which is only in
// English.
func localizeOverrideFlags(env *cmdutil.Env, names *clientcmd.ConfigOverrideFlags) {
	auth, server := &names.AuthOverrideFlags, &names.ClusterOverrideFlags

	names.CurrentContext.Description = env.Pick(
		"`Context` of the kubeconfig",
		"使用 kubeconfig 中的哪个 `context`")
	names.ContextOverrideFlags.ClusterName.Description = env.Pick(
		"`Cluster` of the kubeconfig",
		"使用 kubeconfig 中的哪个 `cluster`")
	names.ContextOverrideFlags.AuthInfoName.Description = env.Pick(
		"`User` of the kubeconfig",
		"使用 kubeconfig 中的哪个 `user`")
	names.Timeout.Description = env.Pick(
		"`Timeout` of a single request, such as 5s, but not of watches; 0 means none",
		"单个请求（watch 除外）的`时限`，如 5s；0 表示不限")

	auth.Token.Description = env.Pick(
		"Bearer `token` for the API server",
		"访问 API server 的 Bearer `令牌`")
	auth.Impersonate.Description = env.Pick("`User` to impersonate", "以此`用户`的身份操作")
	auth.ImpersonateUID.Description = env.Pick("`UID` to impersonate", "以此 `UID` 的身份操作")
	auth.ImpersonateGroups.Description = env.Pick(
		"`Group` to impersonate; may be repeated",
		"以此`组`的身份操作；可重复")
	auth.ClientCertificate.Description = env.Pick(
		"`Path` of a client certificate",
		"客户端证书的`路径`")
	auth.ClientKey.Description = env.Pick("`Path` of a client key", "客户端私钥的`路径`")

	server.APIServer.Description = env.Pick(
		"`Address` and port of the API server",
		"API server 的`地址`和端口")
	server.CertificateAuthority.Description = env.Pick(
		"`Path` of the CA certificate",
		"CA 证书的`路径`")
	server.TLSServerName.Description = env.Pick(
		"`Name` to expect in the server's certificate",
		"校验服务器证书时使用的`名字`")
	server.ProxyURL.Description = env.Pick(
		"`Proxy` for requests to the API server",
		"访问 API server 时使用的`代理`")
	server.DisableCompression.Description = env.Pick(
		"Do not request compressed responses",
		"不请求压缩的响应")
	server.InsecureSkipTLSVerify.Description = env.Pick(
		"Do not check the server's certificate; this makes HTTPS insecure",
		"不校验服务器证书；会使 HTTPS 不安全")
}
