package kube

import (
	"context"
	"net/http"
)

// cancelableTransport ends a request with its context even while a credential
// plugin runs, such as one that waits for a login in a browser. client-go cannot
// stop a plugin, so the request runs in a goroutine that the caller can abandon.
// New installs it if the kubeconfig has an exec section.
type cancelableTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t cancelableTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()

	// client-go's transport for the plugin sets the Authorization header on the
	// request that it is given. That may happen after this call has returned,
	// when the caller owns the request again, so pass on a copy.
	r = r.Clone(ctx)

	// done has no buffer, so either the caller takes the response, or the
	// goroutine closes it.
	var response *http.Response
	done := make(chan error)
	go func() {
		var err error
		response, err = t.next.RoundTrip(r)
		select {
		case done <- err:
		case <-ctx.Done():
			if err == nil {
				_ = response.Body.Close()
			}
		}
	}()

	select {
	case err := <-done:
		return response, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// WrappedRoundTripper lets client-go reach the underlying transport. Without
// it, Client.CloseIdle could not close the idle connections.
func (t cancelableTransport) WrappedRoundTripper() http.RoundTripper { return t.next }
