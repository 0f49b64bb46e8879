package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/atomicfile"
	"github.com/gocampus/hark/internal/sleep"
)

// shareConnection gives the program a kubeconfig that has hark's connection and nothing else.
// The file gets renewed credentials until stop is called.
func (p *runPlan) shareConnection() (stop func(), err error) {
	if p.run.dryRun {
		return func() {}, nil
	}
	c := p.flags.connection
	content, err := kubeconfigFor(c.resolved, c.overrides.CurrentContext, p.home)
	if err != nil {
		return nil, &configError{err}
	}
	path, err := p.setKubeconfig(content)
	if err != nil {
		if c.inPod() && p.session.isDefaultConnection(content) { // a pod may have no writable directory
			return func() {}, nil
		}
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	renewing.Go(func() { p.renewKubeconfig(ctx, path) })
	return func() { cancel(); renewing.Wait() }, nil
}

// noCluster is the server of a replay's program. The name never resolves (RFC 6761), and
// appears in the program's errors.
const noCluster = "http://hark-replay-needs--context-or--kubeconfig.invalid"

// shareReplayConnection is shareConnection for a replay. Old events must not change a cluster
// by accident, so the program gets a cluster only if a flag names it.
func (p *runPlan) shareReplayConnection() (stop func(), err error) {
	if c := p.flags.connection; c.kubeconfig != "" || c.overrides.CurrentContext != "" {
		if _, p.home, err = c.config(); err != nil {
			return nil, err
		}
		return p.shareConnection()
	}
	content, err := kubeconfigFor(&rest.Config{Host: noCluster}, "", "default")
	if err == nil {
		_, err = p.setKubeconfig(content)
	}
	return func() {}, err
}

// setKubeconfig writes a temporary file, and names it in the program's KUBECONFIG.
func (p *runPlan) setKubeconfig(content []byte) (path string, err error) {
	s := p.session
	if path, err = s.writePrivate(content); err != nil {
		return "", err
	}
	if strings.ContainsRune(path, filepath.ListSeparator) {
		return "", newFailure(s.say(text.PathIsList, "file", path), s.say(text.TryOtherTempDir, "command", s.path, "separator", string(filepath.ListSeparator)), nil)
	}
	p.command.Env = append(p.command.Env, "KUBECONFIG="+path)
	return path, nil
}

// isDefaultConnection reports whether a client without flags has the connection of a kubeconfig.
func (s *session) isDefaultConnection(content []byte) bool {
	c := &connection{session: s, overrides: clientcmd.ConfigOverrides{ClusterDefaults: clientcmd.ClusterDefaults}}
	config, namespace, err := c.config()
	if err != nil {
		return false
	}
	usual, err := kubeconfigFor(config, "", namespace)
	return err == nil && bytes.Equal(usual, content)
}

// renewKubeconfig copies new credentials from the user's kubeconfig to the program's, until ctx
// ends. Server, namespace and impersonation never change. It also writes the file once an hour,
// because systems remove old temporary files.
func (p *runPlan) renewKubeconfig(ctx context.Context, path string) {
	c := p.flags.connection
	config, seen := c.resolved, ""
	for sleep.For(ctx, p.session.firstPoll()) == nil {
		version := fmt.Sprint(time.Now().Hour())
		for _, file := range c.loader().ConfigAccess().GetLoadingPrecedence() {
			if info, err := os.Stat(file); err == nil {
				version += fmt.Sprintln(file, info.ModTime(), info.Size())
			}
		}
		if version == seen {
			continue
		}
		seen = version
		if newer, err := c.loader().ClientConfig(); err == nil && newer.Host == config.Host {
			newer.Impersonate = config.Impersonate
			config = newer
		}
		content, err := kubeconfigFor(config, c.overrides.CurrentContext, p.home)
		if err == nil {
			err = atomicfile.Write(path, content, 0o600)
		}
		if err != nil {
			p.say(text.KubeconfigFailed, "reason", err.Error())
		}
	}
}

// kubeconfigFor returns a kubeconfig with one context. It refers to files of tokens and
// certificates by their paths, because their content may be rotated.
func kubeconfigFor(c *rest.Config, name, namespace string) ([]byte, error) {
	cluster := &api.Cluster{
		Server: c.Host, TLSServerName: c.ServerName, InsecureSkipTLSVerify: c.Insecure,
		CertificateAuthority: c.CAFile, CertificateAuthorityData: c.CAData, DisableCompression: c.DisableCompression,
	}
	user := &api.AuthInfo{
		ClientCertificate: c.CertFile, ClientCertificateData: c.CertData, ClientKey: c.KeyFile, ClientKeyData: c.KeyData,
		Token: c.BearerToken, TokenFile: c.BearerTokenFile, Username: c.Username, Password: c.Password,
		Impersonate: c.Impersonate.UserName, ImpersonateUID: c.Impersonate.UID,
		ImpersonateGroups: c.Impersonate.Groups, ImpersonateUserExtra: c.Impersonate.Extra,
		AuthProvider: c.AuthProvider, Exec: c.ExecProvider, // the loader has made the plugin's path absolute
	}
	if _, err := os.Stat(user.TokenFile); err == nil {
		user.Token = "" // client-go prefers the file, but other clients do not
	}
	if user.Exec != nil && user.Exec.Config != nil {
		cluster.Extensions = map[string]runtime.Object{"client.authentication.k8s.io/exec": user.Exec.Config}
	}
	if c.Proxy != nil {
		proxy, err := c.Proxy(&http.Request{}) // a kubeconfig has one proxy for all requests
		if err != nil {
			return nil, err
		}
		cluster.ProxyURL = proxy.String()
	}
	for _, path := range []*string{&cluster.CertificateAuthority, &user.ClientCertificate, &user.ClientKey, &user.TokenFile} {
		if *path == "" || filepath.IsAbs(*path) {
			continue
		}
		dir, err := os.Getwd()
		if err == nil {
			dir, err = filepath.EvalSymlinks(dir) // the path may begin with ..
		}
		if err != nil {
			return nil, err
		}
		*path = filepath.Join(dir, *path)
	}
	name = cmp.Or(name, "hark")
	return clientcmd.Write(api.Config{
		CurrentContext: name,
		Contexts:       map[string]*api.Context{name: {Cluster: name, AuthInfo: name, Namespace: namespace}},
		Clusters:       map[string]*api.Cluster{name: cluster},
		AuthInfos:      map[string]*api.AuthInfo{name: user},
	})
}
