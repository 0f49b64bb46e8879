// Package connect turns the flags of kubectl into a client, and explains errors
// of the connection.
package connect

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/renew"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/metrics"
)

// Flags holds the flags that select a cluster.
type Flags struct {
	Env        *cmdutil.Env
	Kubeconfig string
	// Namespaces holds the values of --namespace, sorted and without duplicates.
	// The first is also the namespace in Overrides.
	Namespaces []string

	Overrides clientcmd.ConfigOverrides
	// Metrics, if not nil, counts the requests of the result of Client.
	Metrics prometheus.Registerer
	// Resolved is the last result of Config, without hark's own settings such as
	// the rate limit.
	Resolved *rest.Config
}

// DefaultTimeout limits each of the first requests to a server, so that a wrong
// address is reported within 10 seconds.
const DefaultTimeout = 8 * time.Second

// ErrNoAnswer is the cause of a step that took too long.
var ErrNoAnswer = errors.New("no answer within " + DefaultTimeout.String())

// AddFlags adds client-go's flags to a command.
func AddFlags(env *cmdutil.Env, cmd *cobra.Command) *Flags {
	c := &Flags{
		Env:       env,
		Overrides: clientcmd.ConfigOverrides{ClusterDefaults: clientcmd.ClusterDefaults},
	}

	names := clientcmd.RecommendedConfigOverrideFlags("")
	names.ClusterOverrideFlags.APIServer.ShortName = "s"
	// client-go leaves out a flag that has no name. API servers no longer accept
	// passwords, and --namespace is replaced by a flag that takes a list.
	names.AuthOverrideFlags.Username.LongName = ""
	names.AuthOverrideFlags.Password.LongName = ""
	names.ContextOverrideFlags.Namespace.LongName = ""
	cmd.Flags().FuncP("namespace", "n", env.Pick(
		"`Namespaces`, repeated or joined by commas; by default that of the context",
		"`命名空间`，可重复指定或用逗号分隔；默认用 context 中的"), c.addNamespaces)
	localizeOverrideFlags(env, &names)

	// A separate set collects the flags that the help lists in their own
	// section.
	set := pflag.NewFlagSet("connection", pflag.ContinueOnError)
	clientcmd.BindOverrideFlags(&c.Overrides, set, names)
	set.StringVar(&c.Kubeconfig, "kubeconfig", "", env.Pick(
		"`Path` of the kubeconfig file",
		"kubeconfig 文件的`路径`"))
	set.VisitAll(func(flag *pflag.Flag) {
		flag.Annotations = map[string][]string{FlagAnnotation: {}}
		cmd.Flags().AddFlag(flag)
	})
	return c
}

// addNamespaces takes one value of --namespace. The order of the names has no
// effect, so processes with the same set find the same Lease.
func (c *Flags) addNamespaces(list string) error {
	// kubectl ignores an empty value too.
	if list == "" {
		return nil
	}

	for name := range strings.SplitSeq(list, ",") {
		name, err := clientcmd.RemoveNamespacesPrefix(strings.TrimSpace(name))
		if err != nil || name == "" {
			return errors.New("a namespace may not be empty")
		}
		c.Namespaces = append(c.Namespaces, name)
	}

	slices.Sort(c.Namespaces)
	c.Namespaces = slices.Compact(c.Namespaces)
	c.Overrides.Context.Namespace = c.Namespaces[0]
	return nil
}

// Loader reads the kubeconfig and applies the flags to it.
func (c *Flags) Loader() clientcmd.ClientConfig {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.DefaultClientConfig = &clientcmd.DefaultClientConfig
	rules.ExplicitPath = c.Kubeconfig
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &c.Overrides)
}

// Config returns the cluster's configuration and the namespace.
func (c *Flags) Config() (*rest.Config, string, error) {
	loader := c.Loader()
	config, err := loader.ClientConfig()
	if err != nil {
		return nil, "", &ConfigError{Err: err}
	}

	for _, path := range []string{config.CAFile, config.CertFile, config.KeyFile} {
		if isTooLargeOrDevice(path) {
			return nil, "", cmdutil.NewFailure(
				c.Env.Say(text.LargeCertificate, "file", path),
				c.Env.Say(text.TryFile, "file", console.Quote(path)),
				nil)
		}
	}

	// Without any configuration, client-go tries localhost:8080. It is more
	// helpful to say where a kubeconfig was looked for.
	if c.isLocalhostFallback(config) {
		_, _, err := kube.LoadConfig(kube.ConfigOptions{
			Kubeconfig: c.Kubeconfig,
			Context:    c.Overrides.CurrentContext,
		})
		if missing, ok := errors.AsType[*kube.NoConfigError](err); ok {
			return nil, "", missing
		}
	}

	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, "", &ConfigError{Err: err}
	}
	for _, namespace := range append([]string{namespace}, c.Namespaces...) {
		if wrong := content.IsPathSegmentName(namespace); len(wrong) > 0 {
			return nil, "", cmdutil.UsageError(
				fmt.Sprintf("invalid namespace %q: %v", namespace, wrong), "kubectl get namespaces")
		}
	}

	// Pin the context. The kubeconfig is read again to renew credentials, and by
	// then the user may have switched to another context.
	if raw, err := loader.RawConfig(); err == nil && c.Overrides.CurrentContext == "" {
		c.Overrides.CurrentContext = raw.CurrentContext
	}

	c.Resolved = rest.CopyConfig(config)
	renew.Credentials(config, func() (*rest.Config, error) { return c.Loader().ClientConfig() })

	// These limits are kubectl's. The burst is large because discovery may send
	// a request for each API group.
	config.QPS = 50
	config.Burst = 300
	config.WarningHandler = rest.NoWarnings{}
	return config, namespace, nil
}

// isLocalhostFallback reports whether the configuration is client-go's fallback, an
// insecure server on this machine.
func (c *Flags) isLocalhostFallback(config *rest.Config) bool {
	raw, err := c.Loader().RawConfig()
	return err == nil && len(raw.Clusters) == 0 && c.Overrides.ClusterInfo.Server == "" &&
		config.Host == fallbackServer && c.Env.Getenv("KUBERNETES_MASTER") == ""
}

// InPod reports whether the configuration is that of the pod that hark runs in.
func (c *Flags) InPod() bool {
	raw, err := c.Loader().RawConfig()
	return err == nil && len(raw.Clusters) == 0 && c.Overrides.ClusterInfo.Server == "" &&
		c.Env.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

const fallbackServer = "http://localhost:8080"

// Client returns a client and the namespace. It sends no request.
func (c *Flags) Client() (*kube.Client, string, error) {
	config, namespace, err := c.Config()
	if err != nil {
		return nil, "", err
	}

	if c.Metrics != nil {
		config, err = metrics.CountRequests(config, c.Metrics)
		if err != nil {
			return nil, "", err
		}
	}

	client, err := kube.New(config, kube.Options{RediscoverInterval: c.Env.PollInterval()})
	if err != nil {
		return nil, "", &ConfigError{Err: err}
	}
	return client, namespace, nil
}

// ConfigError is the error of an invalid configuration.
type ConfigError struct{ Err error }

func (e *ConfigError) Error() string { return e.Err.Error() }

func (e *ConfigError) Unwrap() error { return e.Err }

// Timeout returns the limit of WithTimeout: DefaultTimeout, or a longer
// --request-timeout.
func (c *Flags) Timeout() time.Duration {
	// Config reports an invalid value.
	timeout, _ := clientcmd.ParseTimeout(c.Overrides.Timeout)
	return max(timeout, DefaultTimeout)
}

// WithTimeout runs step, which sends one of the first requests to the server,
// with a time limit. The time that a credential plugin takes does not count,
// because it may wait for a login in a browser. If the server or the plugin is
// slow, the user is told what the command is waiting for.
//
// The error is a *ServerError, or the cause of ctx.
func WithTimeout[T any](
	ctx context.Context, env *cmdutil.Env, client *kube.Client, limit time.Duration,
	step func(context.Context) (T, error),
) (T, error) {
	limited, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(limit, func() { cancel(ErrNoAnswer) })
	defer timer.Stop()

	var loggingIn atomic.Bool
	wait := &namedWait{env: env}
	defer wait.end()
	server := hostOf(client.Config().Host)
	if plugin := client.Config().ExecProvider; plugin == nil {
		wait.begin(text.WaitingForAnswer, "server", server)
	} else {
		// A request asks for a connection only once it has its credentials, so
		// GetConn marks the end of the login and starts the clock.
		timer.Stop()
		loggingIn.Store(true)
		wait.begin(text.WaitingForPlugin, "command", filepath.Base(plugin.Command))
		limited = httptrace.WithClientTrace(limited, &httptrace.ClientTrace{
			GetConn: func(string) {
				loggingIn.Store(false)
				timer.Reset(limit)
				wait.begin(text.WaitingForAnswer, "server", server)
			},
			// The plugin may run again after a response.
			GotFirstResponseByte: func() { timer.Stop() },
		})
	}

	// A request that times out during the login has not reached the server yet,
	// so it is repeated.
	result, err := step(limited)
	for loggingIn.Load() && errors.Is(err, os.ErrDeadlineExceeded) {
		result, err = step(limited)
	}

	switch {
	case err == nil:
		return result, nil
	case ctx.Err() != nil:
		return result, context.Cause(ctx)
	case limited.Err() != nil:
		err = ErrNoAnswer
	}
	return result, &ServerError{Host: client.Config().Host, limit: limit, Err: err}
}

// namedWait tells the user what a slow step is waiting for. It is safe for
// concurrent use, because discovery sends requests in parallel.
type namedWait struct {
	env *cmdutil.Env

	mu sync.Mutex
	// stop cancels the notice of the current wait. It is nil before the first
	// call of begin.
	stop func()
	// ended makes begin do nothing, because a request may outlive its step.
	ended bool
}

// begin replaces the current wait.
func (w *namedWait) begin(m text.Message, pairs ...string) {
	w.mu.Lock()
	if w.ended {
		w.mu.Unlock()
		return
	}
	stopPrevious := w.stop
	w.stop = w.env.SayIfSlow(m, pairs...)
	w.mu.Unlock()

	// Stopping may wait for a write to standard error, so the lock is not held.
	if stopPrevious != nil {
		stopPrevious()
	}
}

// end ends the current wait, and prevents further ones. It must follow a call of
// begin.
func (w *namedWait) end() {
	w.mu.Lock()
	w.ended = true
	stop := w.stop
	w.mu.Unlock()
	stop()
}

// ServerError is an error of a request to a server.
type ServerError struct {
	Host  string
	limit time.Duration // for ErrNoAnswer
	Err   error
}

func (e *ServerError) Error() string { return e.Host + ": " + e.Err.Error() }

func (e *ServerError) Unwrap() error { return e.Err }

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
	server.TLSServerName.Description = env.Pick("`Name` to expect in the server's certificate",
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

// FlagAnnotation is the annotation of the flags that help lists apart.
const FlagAnnotation = "hark_connection"
