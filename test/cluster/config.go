package cluster

import (
	"fmt"
	"os"
	"path/filepath"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// The administrator's user and group. Members of the group may do everything.
const (
	adminUser  = "admin"
	adminGroup = "system:masters"
)

// ContextName is the context in the cluster's kubeconfig files.
const ContextName = "hark-cluster"

// URL returns the address of the API server, such as "https://127.0.0.1:41234". It
// does not change when the server is restarted.
func (c *Cluster) URL() string { return fmt.Sprintf("https://127.0.0.1:%d", c.port.number) }

// Config returns a client configuration for the administrator, without client-side
// rate limits. Each call returns a new one, which the caller may change.
func (c *Cluster) Config() *rest.Config { return c.config(c.admin) }

// ConfigFor returns a client configuration for any user and groups. RBAC rules for
// the user, the groups or system:authenticated decide what the user may do.
// Without a rule that is only discovery. ConfigFor panics if user is empty.
func (c *Cluster) ConfigFor(user string, groups ...string) *rest.Config {
	return c.config(c.mustIssue(user, groups))
}

func (c *Cluster) config(who credential) *rest.Config {
	return &rest.Config{
		Host: c.URL(),
		QPS:  -1,
		TLSClientConfig: rest.TLSClientConfig{
			CAData: c.authority.pem, CertData: who.cert, KeyData: who.key,
		},
	}
}

// mustIssue issues a client certificate. It panics for an invalid user.
func (c *Cluster) mustIssue(user string, groups []string) credential {
	if user == "" {
		panic("cluster: a user without a name")
	}
	who, err := c.authority.client(user, groups)
	if err != nil {
		panic(fmt.Sprintf("cluster: user %q, groups %q: %v", user, groups, err))
	}
	return who
}

// Kubeconfig returns a kubeconfig for the same user as ConfigFor. Its context is
// ContextName, with the namespace default.
func (c *Cluster) Kubeconfig(user string, groups ...string) []byte {
	return c.kubeconfig(user, c.mustIssue(user, groups))
}

func (c *Cluster) kubeconfig(user string, who credential) []byte {
	k := clientcmdapi.NewConfig()
	k.Clusters[ContextName] = &clientcmdapi.Cluster{Server: c.URL(), CertificateAuthorityData: c.authority.pem}
	k.AuthInfos[user] = &clientcmdapi.AuthInfo{ClientCertificateData: who.cert, ClientKeyData: who.key}
	k.Contexts[ContextName] = &clientcmdapi.Context{Cluster: ContextName, AuthInfo: user, Namespace: "default"}
	k.CurrentContext = ContextName
	data, err := clientcmd.Write(*k)
	if err != nil {
		panic("cluster: a kubeconfig does not encode: " + err.Error())
	}
	return data
}

// WriteKubeconfig writes the administrator's kubeconfig to a file with mode 0600.
func (c *Cluster) WriteKubeconfig(path string) error {
	if err := os.WriteFile(path, c.kubeconfig(adminUser, c.admin), 0o600); err != nil {
		return fmt.Errorf("cluster: kubeconfig: %w", err)
	}
	return nil
}

// writeKubeconfigs writes the kubeconfig files of the servers, and that of
// KubeconfigPath. Kubernetes' own RBAC rules apply to the scheduler and the
// controllers. kwok may write all nodes and pods.
func (c *Cluster) writeKubeconfigs() error {
	for _, k := range []struct{ file, user, group string }{
		{managerKubeconfig, "system:kube-controller-manager", ""},
		{schedulerKubeconfig, "system:kube-scheduler", ""},
		{kwokKubeconfig, "kwok", adminGroup},
	} {
		var groups []string
		if k.group != "" {
			groups = append(groups, k.group)
		}
		file := filepath.Join(c.dir.path, k.file)
		if err := os.WriteFile(file, c.Kubeconfig(k.user, groups...), 0o600); err != nil {
			return fmt.Errorf("cluster: kubeconfig: %w", err)
		}
	}
	return c.WriteKubeconfig(c.KubeconfigPath())
}

// KubeconfigPath returns the path of a kubeconfig for the administrator, which
// exists until Close.
func (c *Cluster) KubeconfigPath() string { return filepath.Join(c.dir.path, "kubeconfig") }
