package connect

import (
	"bytes"
	"cmp"
	"net/http"
	"os"
	"path/filepath"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

// KubeconfigFor returns a kubeconfig with one context. It refers to files of
// tokens and certificates by their paths, because their content may be rotated.
func KubeconfigFor(c *rest.Config, name, namespace string) ([]byte, error) {
	cluster := &api.Cluster{
		Server:                   c.Host,
		TLSServerName:            c.ServerName,
		InsecureSkipTLSVerify:    c.Insecure,
		CertificateAuthority:     c.CAFile,
		CertificateAuthorityData: c.CAData,
		DisableCompression:       c.DisableCompression,
	}
	user := &api.AuthInfo{
		ClientCertificate:     c.CertFile,
		ClientCertificateData: c.CertData,
		ClientKey:             c.KeyFile,
		ClientKeyData:         c.KeyData,
		Token:                 c.BearerToken,
		TokenFile:             c.BearerTokenFile,
		Username:              c.Username,
		Password:              c.Password,
		Impersonate:           c.Impersonate.UserName,
		ImpersonateUID:        c.Impersonate.UID,
		ImpersonateGroups:     c.Impersonate.Groups,
		ImpersonateUserExtra:  c.Impersonate.Extra,
		// The loader has already made the plugin's path absolute.
		AuthProvider: c.AuthProvider,
		Exec:         c.ExecProvider,
	}

	if _, err := os.Stat(user.TokenFile); err == nil {
		// client-go prefers the file to the token, but other clients do not.
		user.Token = ""
	}
	if user.Exec != nil && user.Exec.Config != nil {
		cluster.Extensions = map[string]runtime.Object{
			"client.authentication.k8s.io/exec": user.Exec.Config,
		}
	}
	if c.Proxy != nil {
		// A kubeconfig has one proxy for all requests, so any request will do.
		proxy, err := c.Proxy(&http.Request{})
		if err != nil {
			return nil, err
		}
		cluster.ProxyURL = proxy.String()
	}

	// A relative path would be resolved against the directory of the new
	// kubeconfig, so all paths must be absolute.
	for _, path := range []*string{
		&cluster.CertificateAuthority,
		&user.ClientCertificate,
		&user.ClientKey,
		&user.TokenFile,
	} {
		if *path == "" || filepath.IsAbs(*path) {
			continue
		}
		dir, err := os.Getwd()
		if err == nil {
			// The path may begin with "..", which Join removes without regard to
			// symbolic links.
			dir, err = filepath.EvalSymlinks(dir)
		}
		if err != nil {
			return nil, err
		}
		*path = filepath.Join(dir, *path)
	}

	name = cmp.Or(name, "hark")
	return clientcmd.Write(api.Config{
		CurrentContext: name,
		Contexts: map[string]*api.Context{
			name: {Cluster: name, AuthInfo: name, Namespace: namespace},
		},
		Clusters:  map[string]*api.Cluster{name: cluster},
		AuthInfos: map[string]*api.AuthInfo{name: user},
	})
}

// IsDefaultConnection reports whether a client without any flags would connect
// as content says. The content is a result of KubeconfigFor.
func IsDefaultConnection(env *cmdutil.Env, content []byte) bool {
	c := &Flags{
		Env:       env,
		Overrides: clientcmd.ConfigOverrides{ClusterDefaults: clientcmd.ClusterDefaults},
	}
	config, namespace, err := c.Config()
	if err != nil {
		return false
	}
	usual, err := KubeconfigFor(config, "", namespace)
	return err == nil && bytes.Equal(usual, content)
}
