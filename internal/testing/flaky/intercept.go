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

// Intercept returns a transport wrapper that passes each request to intercept.
// Give the wrapper to Install or rest.Config.Wrap.
func Intercept(intercept Interceptor) func(http.RoundTripper) http.RoundTripper {
	return func(next http.RoundTripper) http.RoundTripper {
		return transport{intercept: intercept, next: next}
	}
}

// Install changes config so that wrap lies directly above the connection, below
// all other layers of the transport.
//
// Use it for faults that Hark must notice. Hark learns of the process's writes
// from a layer that lies below the wrappers of rest.Config.Wrap. If one of those
// wrappers dropped a response, Hark would already have seen that response.
//
// After several calls, the wrapper that was installed last gets a request first.
// Install panics if the TLS settings are invalid.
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

	// The TLS settings are now part of network. Remove them from config, because
	// client-go rejects a configuration that has both them and a Transport.
	config.TLSClientConfig = rest.TLSClientConfig{}
	config.Transport = wrap(network)
}

// transport is an http.RoundTripper that leaves each request to an Interceptor.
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

// Refuse answers a request with a failed metav1.Status, as the API server
// reports an error.
func Refuse(r *http.Request, code int, reason metav1.StatusReason) *http.Response {
	const status = `{"kind":"Status","apiVersion":"v1","status":"Failure",` +
		`"code":%d,"reason":%q,"message":"refused"}`
	return Respond(r, code, fmt.Sprintf(status, code, reason))
}

const (
	// ThrottleMessage is the body of Throttle's response.
	ThrottleMessage = "the server is overloaded"
	// RetryAfter is the pause that Throttle's response asks for.
	RetryAfter = time.Second
)

// Throttle answers a request with 429 Too Many Requests, as API Priority and
// Fairness does: with a header Retry-After, and plain text instead of a Status.
func Throttle(r *http.Request) *http.Response {
	response := Respond(r, http.StatusTooManyRequests, ThrottleMessage)
	response.Header.Set("Content-Type", "text/plain; charset=utf-8")
	response.Header.Set("Retry-After", fmt.Sprint(RetryAfter.Seconds()))
	return response
}

// OnRead replaces the body of a response, so that each Read calls f with the
// number of bytes read. The client gets the data only when f returns, so f can
// block in order to delay the data.
func OnRead(response *http.Response, f func(size int)) {
	response.Body = observedBody{ReadCloser: response.Body, onRead: f}
}

// observedBody is the body that OnRead installs.
type observedBody struct {
	io.ReadCloser
	onRead func(size int)
}

func (b observedBody) Read(p []byte) (int, error) {
	size, err := b.ReadCloser.Read(p)
	b.onRead(size)
	return size, err
}

// Discovery is the class of all requests for the discovery API.
const Discovery = "GET discovery"

// ClassOf returns the method and the resource of a request, such as
// "PATCH tasks/status" or "WATCH pods".
func ClassOf(r *http.Request) string {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	prefix := 3 // apis/GROUP/VERSION
	if parts[0] == "api" {
		prefix = 2
	}
	if len(parts) <= prefix {
		return Discovery
	}

	parts = parts[prefix:]
	if parts[0] == "namespaces" && len(parts) > 2 {
		parts = parts[2:]
	}

	switch {
	case r.URL.Query().Has("watch"):
		return "WATCH " + parts[0]
	case len(parts) > 2:
		return r.Method + " " + parts[0] + "/" + parts[2]
	}
	return r.Method + " " + parts[0]
}
