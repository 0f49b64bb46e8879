package harktest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// Config returns a client configuration without client-side rate limits. It
// ignores HTTP_PROXY and HTTPS_PROXY. Each call returns a new one, which the
// caller may change.
func (s *Server) Config() *rest.Config {
	c := &rest.Config{
		Host:        s.URL(),
		BearerToken: s.options.Token,
		QPS:         noRateLimit,
		Proxy:       http.ProxyURL(nil),
	}
	c.CAData = s.authority
	if s.options.InMemory {
		c.Dial = s.dialInMemory
	}
	return c
}

// noRateLimit is the rest.Config.QPS that turns off client-go's rate limiter.
const noRateLimit = -1

// dialInMemory connects to an in-memory server. It looks up the listener each
// time, because the server gets a new one when it comes up after GoDown.
func (s *Server) dialInMemory(ctx context.Context, _, _ string) (net.Conn, error) {
	s.mu.Lock()
	listener := s.listener.(*pipeListener)
	s.mu.Unlock()
	return listener.dial(ctx)
}

// Kubeconfig returns a kubeconfig file for kubectl and other tools. Its context is
// "harktest", with the namespace default. An in-memory server can be reached only
// with Config.
func (s *Server) Kubeconfig() []byte {
	const name = "harktest"
	c := clientcmdapi.NewConfig()
	c.Clusters[name] = &clientcmdapi.Cluster{Server: s.URL(), CertificateAuthorityData: s.authority}

	// Without a token, kubectl would ask for a password.
	c.AuthInfos[name] = &clientcmdapi.AuthInfo{Token: cmp.Or(s.options.Token, name)}
	c.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name, Namespace: "default"}
	c.CurrentContext = name

	data, err := clientcmd.Write(*c)
	if err != nil {
		panic("harktest: a kubeconfig does not encode: " + err.Error())
	}
	return data
}

// WriteKubeconfig writes Kubeconfig to a file with mode 0600. It returns an
// error if the file cannot be written.
func (s *Server) WriteKubeconfig(path string) error {
	if err := os.WriteFile(path, s.Kubeconfig(), 0o600); err != nil {
		return fmt.Errorf("harktest: kubeconfig: %w", err)
	}
	return nil
}
