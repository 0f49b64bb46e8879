package kube

import (
	"net/http"
	"testing"

	"k8s.io/client-go/rest"
)

// opaqueWrapper is a wrapper of the program, which does not say what it wraps.
type opaqueWrapper struct{ http.RoundTripper }

// closeCounter is a transport that counts the calls of CloseIdleConnections.
type closeCounter struct {
	http.RoundTripper
	calls int
}

func (c *closeCounter) CloseIdleConnections() { c.calls++ }

func TestCloseIdle_reachesTheTransportBelowAnyWrapper(t *testing.T) {
	base := new(closeCounter)
	config := &rest.Config{Host: "server.test", Transport: base}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return opaqueWrapper{next} })

	connect(t, config, Options{}).CloseIdle()
	if base.calls == 0 {
		t.Error("the idle connections stay open")
	}
}
