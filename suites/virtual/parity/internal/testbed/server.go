// Package testbed has what package parity and its generated programs share: the
// kind Task, the API server, the delays of the network, and the setup of a
// controller on controller-runtime, harkctrl and hark.Manager. All of it works in
// virtual time.
package testbed

import (
	"net/http"
	"testing"
	"time"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/sleep"
)

// StartServer starts a server that knows Tasks. It stops when the test ends.
func StartServer(t *testing.T, options harktest.Options) *harktest.Server {
	options.InMemory = true
	options.NoCompression = true
	server := harktest.StartWith(t, options)
	utilruntime.Must(server.Register(harktest.Kind{GroupVersionKind: TaskKind, Object: &Task{}}))
	return server
}

// RoundTrip calls send when a request has reached the server, and returns the
// response when that has come back. It calls back only if there is a response.
// Both waits end with the request's context, so that none outlives its run.
func RoundTrip(
	r *http.Request, there time.Duration, back func() time.Duration, send func() (*http.Response, error),
) (*http.Response, error) {
	if err := sleep.For(r.Context(), there); err != nil {
		return nil, err
	}
	response, err := send()
	if err != nil {
		return nil, err
	}
	if err := sleep.For(r.Context(), back()); err != nil {
		_ = response.Body.Close()
		return nil, err
	}
	return response, nil
}
