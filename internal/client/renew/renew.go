// Package renew lets a client use new credentials when its kubeconfig has changed.
package renew

import (
	"crypto/tls"
	"errors"
	"net/http"
	"reflect"
	"sync"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/writes"
)

// pause is the least time between two calls of load.
const pause = time.Second

// Credentials changes config so that its requests call load when the server
// answers 401 Unauthorized, or has a certificate that config does not trust. If
// load returns other credentials for the same server, requests use these from
// then on. A failed request is repeated if it has no body. Requests with
// another Authorization header are not changed. load must not call Credentials.
func Credentials(config *rest.Config, load func() (*rest.Config, error)) {
	first := rest.CopyConfig(config)
	config.Wrap(func(base http.RoundTripper) http.RoundTripper {
		return &renewingTransport{
			load:  load,
			base:  base,
			first: authorizationHeader(first),
			login: &authenticatedTransport{config: first, transport: base},
		}
	})
}

// renewingTransport sends requests with the newest credentials.
type renewingTransport struct {
	load  func() (*rest.Config, error)
	base  http.RoundTripper
	first string // the Authorization header of config

	mu     sync.Mutex // guards the fields below, and is held during load
	login  *authenticatedTransport
	loaded time.Time
}

// authenticatedTransport is a configuration and a transport with its
// credentials. It does not change.
type authenticatedTransport struct {
	config    *rest.Config
	transport http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t *renewingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	// A request with other credentials is not ours to renew.
	if r.Header.Get("Authorization") != t.first {
		return t.base.RoundTrip(r)
	}

	used := t.currentTransport()
	response, err := t.send(used, r)
	if !isAuthOrCertFailure(response, err) {
		return response, err
	}

	// The first try has consumed the body, so such a request cannot be repeated.
	// Renew all the same, for the requests that follow.
	next := t.renew(used)
	hasBody := r.Body != nil && r.Body != http.NoBody
	if next == used || hasBody {
		return response, err
	}

	if err == nil {
		_ = response.Body.Close()
	}
	return t.send(next, r)
}

// isAuthOrCertFailure reports whether the server refuses the credentials, or
// the client the certificate.
func isAuthOrCertFailure(response *http.Response, err error) bool {
	if err != nil {
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
		return untrusted
	}
	return response.StatusCode == http.StatusUnauthorized
}

// send sends a request with the credentials of l.
func (t *renewingTransport) send(l *authenticatedTransport, r *http.Request) (*http.Response, error) {
	if l.transport != t.base {
		// Remove the old header, or the new transport would not set its own.
		r = r.Clone(r.Context())
		r.Header.Del("Authorization")
	}
	return l.transport.RoundTrip(r)
}

func (t *renewingTransport) currentTransport() *authenticatedTransport {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.login
}

// renew returns a new transport after one was refused, or the same one if there
// is no other.
func (t *renewingTransport) renew(refused *authenticatedTransport) *authenticatedTransport {
	t.mu.Lock()
	defer t.mu.Unlock()

	// Another request may have renewed the credentials already, or just tried to.
	if t.login != refused || time.Since(t.loaded) < pause {
		return t.login
	}

	t.loaded = time.Now()
	config, err := t.load()
	if err != nil || config.Host != refused.config.Host || sameCredentials(config, refused.config) {
		// The error of load is dropped, because the caller gets the server's refusal.
		return refused
	}

	if next, err := t.transportFor(config); err == nil {
		t.login = &authenticatedTransport{config: config, transport: next}
	}
	return t.login
}

// transportFor returns the transport for a configuration. It keeps the
// connections if only a token or password is new.
func (t *renewingTransport) transportFor(config *rest.Config) (http.RoundTripper, error) {
	keepsConnections := config.ExecProvider == nil &&
		reflect.DeepEqual(config.TLSClientConfig, t.login.config.TLSClientConfig)
	if keepsConnections {
		return rest.HTTPWrappersForConfig(config, t.base)
	}

	fresh, err := rest.TransportFor(config)
	if err != nil {
		return nil, err
	}
	// The new connections bypass base, which tells the caches of the writes.
	return writes.WrapLike(t.base, fresh), nil
}

func sameCredentials(a, b *rest.Config) bool {
	return authorizationHeader(a) == authorizationHeader(b) &&
		a.BearerTokenFile == b.BearerTokenFile &&
		reflect.DeepEqual(a.TLSClientConfig, b.TLSClientConfig) &&
		reflect.DeepEqual(a.ExecProvider, b.ExecProvider)
}

// authorizationHeader returns the Authorization header of a configuration's
// requests.
func authorizationHeader(c *rest.Config) string {
	switch {
	case c.BearerToken != "":
		return "Bearer " + c.BearerToken
	case c.Username != "":
		r := http.Request{Header: http.Header{}}
		r.SetBasicAuth(c.Username, c.Password)
		return r.Header.Get("Authorization")
	}
	return ""
}

// WrappedRoundTripper lets client-go find the connections' settings.
func (t *renewingTransport) WrappedRoundTripper() http.RoundTripper { return t.base }

// CloseIdleConnections closes the idle connections of all credentials.
func (t *renewingTransport) CloseIdleConnections() {
	utilnet.CloseIdleConnectionsFor(t.base)
	utilnet.CloseIdleConnectionsFor(t.currentTransport().transport)
}
