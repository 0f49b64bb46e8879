// Package bounded limits the size of HTTP responses that client-go reads into
// memory. Package kube uses it for discovery, so that a server with an endless
// response cannot exhaust the memory of the process.
package bounded

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
)

// TooLongError is returned when responses are longer than the limit.
type TooLongError struct {
	Limit int64 // in bytes
}

// Error implements error.
func (e *TooLongError) Error() string {
	return fmt.Sprintf("an answer over the limit of %d MiB", e.Limit>>20)
}

// Client returns a copy of client. All responses to it together have at most
// limit bytes, after decompression. Reading more fails with a *TooLongError.
func Client(client *http.Client, limit int64) *http.Client {
	c := *client
	t := &limitedTransport{next: client.Transport, limit: limit}
	if t.next == nil {
		t.next = http.DefaultTransport
	}
	t.left.Store(limit)

	c.Transport = t
	return &c
}

// limitedTransport makes the bodies of all its responses share one budget.
type limitedTransport struct {
	next  http.RoundTripper
	limit int64
	// left is the rest of that budget. It is negative once the limit is exceeded.
	left atomic.Int64
}

// RoundTrip implements http.RoundTripper.
func (t *limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if err == nil {
		response.Body = &limitedBody{ReadCloser: response.Body, transport: t}
	}
	return response, err
}

// limitedBody charges the bytes that are read to its transport.
type limitedBody struct {
	io.ReadCloser
	transport *limitedTransport
}

// Read implements io.Reader.
func (b *limitedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	left := b.transport.left.Add(-int64(n))
	if left < 0 {
		return 0, &TooLongError{Limit: b.transport.limit}
	}
	return n, err
}
