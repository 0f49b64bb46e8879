package flaky

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// Interceptor decides the fate of a request in a test. It may pass the request
// on to next, or answer in place of the server with Respond, Refuse or
// Throttle.
type Interceptor func(next http.RoundTripper, r *http.Request) (*http.Response, error)

// Intercept returns a wrapper for Install or rest.Config.Wrap. The wrapper that
// is added last gets a request first.
func Intercept(intercept Interceptor) func(http.RoundTripper) http.RoundTripper {
	return func(next http.RoundTripper) http.RoundTripper {
		return transport{intercept: intercept, next: next}
	}
}

// Install wraps the lowest transport of a configuration, so that Hark takes the
// wrapper for a part of the network. rest.Config.Wrap does not achieve that:
// Hark observes writes between those wrappers and the server, so it would still
// see a response that one of them drops.
//
// The wrapper that is installed last gets a request first. Install panics if
// the TLS settings are invalid.
func Install(config *rest.Config, wrap func(http.RoundTripper) http.RoundTripper) {
	network, err := rest.TransportFor(&rest.Config{
		Transport:          config.Transport,
		TLSClientConfig:    config.TLSClientConfig,
		Dial:               config.Dial,
		Proxy:              config.Proxy,
		DisableCompression: config.DisableCompression,
	})
	if err != nil {
		panic(err)
	}

	// client-go refuses TLS settings beside a transport.
	config.TLSClientConfig = rest.TLSClientConfig{}
	config.Transport = wrap(network)
}

type transport struct {
	intercept Interceptor
	next      http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.intercept(t.next, r)
}

// WrappedRoundTripper lets client-go close idle connections.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }

// Respond answers a request with JSON, in place of the server.
func Respond(r *http.Request, code int, body string) *http.Response {
	// A RoundTripper must close the body of the request.
	if r.Body != nil {
		_ = r.Body.Close()
	}
	return &http.Response{
		StatusCode: code,
		Header:     http.Header{"Content-Type": {"application/json"}},
		Body:       io.NopCloser(strings.NewReader(body)),
		Request:    r,
	}
}

// Refuse answers a request with a Status.
func Refuse(r *http.Request, code int, reason metav1.StatusReason) *http.Response {
	const status = `{"kind":"Status","apiVersion":"v1","status":"Failure",` +
		`"code":%d,"reason":%q,"message":"refused"}`
	return Respond(r, code, fmt.Sprintf(status, code, reason))
}

// The text of Throttle's response, and the pause that it asks for.
const (
	ThrottleMessage = "the server is overloaded"
	RetryAfter      = time.Second
)

// Throttle answers a request with 429, as API Priority and Fairness does.
func Throttle(r *http.Request) *http.Response {
	response := Respond(r, http.StatusTooManyRequests, ThrottleMessage)
	response.Header.Set("Content-Type", "text/plain; charset=utf-8")
	response.Header.Set("Retry-After", fmt.Sprint(RetryAfter.Seconds()))
	return response
}

// OnRead calls f with the size of each read of a response. The client gets the
// data when f returns.
func OnRead(response *http.Response, f func(size int)) {
	response.Body = observedBody{ReadCloser: response.Body, onRead: f}
}

type observedBody struct {
	io.ReadCloser
	onRead func(size int)
}

func (b observedBody) Read(p []byte) (int, error) {
	size, err := b.ReadCloser.Read(p)
	b.onRead(size)
	return size, err
}
