package connect

import (
	"cmp"
	"net/http"
	"os"
	"path/filepath"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"
)

// KubeconfigFor returns a kubeconfig with a single context that connects as
// config does. "hark run" passes it to the programs that it starts, so that
// they talk to the same cluster. The context has the given name, or "hark" if
// that is empty, and no default namespace.
//
// If config names files for tokens or certificates, the result refers to them
// by their paths instead of copying them, because their content may be rotated.
func KubeconfigFor(config *rest.Config, name string) (*api.Config, error) {
	cluster, err := clusterEntry(config)
	if err != nil {
		return nil, err
	}
	user := userEntry(config)

	// A relative path would be resolved against the directory of the new
	// kubeconfig, so all paths must be absolute.
	paths := []*string{
		&cluster.CertificateAuthority, &user.ClientCertificate, &user.ClientKey, &user.TokenFile,
	}
	for _, path := range paths {
		*path, err = absolutePath(*path)
		if err != nil {
			return nil, err
		}
	}

	name = cmp.Or(name, "hark")
	return &api.Config{
		CurrentContext: name,
		Contexts:       map[string]*api.Context{name: {Cluster: name, AuthInfo: name}},
		Clusters:       map[string]*api.Cluster{name: cluster},
		AuthInfos:      map[string]*api.AuthInfo{name: user},
	}, nil
}

// clusterEntry returns the part of a kubeconfig that says how to reach the
// server.
func clusterEntry(config *rest.Config) (*api.Cluster, error) {
	cluster := &api.Cluster{
		Server:                   config.Host,
		TLSServerName:            config.ServerName,
		InsecureSkipTLSVerify:    config.Insecure,
		CertificateAuthority:     config.CAFile,
		CertificateAuthorityData: config.CAData,
		DisableCompression:       config.DisableCompression,
	}

	// client-go reads a credential plugin's settings for this cluster from an
	// extension with this name.
	if config.ExecProvider != nil && config.ExecProvider.Config != nil {
		cluster.Extensions = map[string]runtime.Object{
			"client.authentication.k8s.io/exec": config.ExecProvider.Config,
		}
	}
	if config.Proxy != nil {
		// A kubeconfig has one proxy for all requests, so any request will do.
		proxy, err := config.Proxy(&http.Request{})
		if err != nil {
			return nil, err
		}
		cluster.ProxyURL = proxy.String()
	}
	return cluster, nil
}

// userEntry returns the part of a kubeconfig that holds the credentials.
func userEntry(config *rest.Config) *api.AuthInfo {
	user := &api.AuthInfo{
		ClientCertificate:     config.CertFile,
		ClientCertificateData: config.CertData,
		ClientKey:             config.KeyFile,
		ClientKeyData:         config.KeyData,
		Token:                 config.BearerToken,
		TokenFile:             config.BearerTokenFile,
		Username:              config.Username,
		Password:              config.Password,
		Impersonate:           config.Impersonate.UserName,
		ImpersonateUID:        config.Impersonate.UID,
		ImpersonateGroups:     config.Impersonate.Groups,
		ImpersonateUserExtra:  config.Impersonate.Extra,
		AuthProvider:          config.AuthProvider,
		// The loader has already made a relative path of the plugin absolute.
		Exec: config.ExecProvider,
	}

	if _, err := os.Stat(user.TokenFile); err == nil {
		// client-go prefers the file to the token, but other clients do not. They
		// would keep using the token after the file has been rotated.
		user.Token = ""
	}
	return user
}

// absolutePath resolves a path against the working directory. An empty path
// stays empty.
func absolutePath(path string) (string, error) {
	if path == "" || filepath.IsAbs(path) {
		return path, nil
	}

	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	// The path may begin with "..", which Join resolves by dropping the last
	// element of dir. That gives the wrong directory if the element is a symbolic
	// link, so the links are resolved first.
	dir, err = filepath.EvalSymlinks(dir)
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, path), nil
}
