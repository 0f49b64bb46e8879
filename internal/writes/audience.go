package writes

import (
	"context"
	"net/http"

	"k8s.io/client-go/rest"
)

// Audience says which informers show the writes that pass a Hub.
type Audience uint8

const (
	// ForHark means the informers of Hark's own API.
	ForHark Audience = iota
	// ForDropIns means the informers behind the interfaces of client-go. They show
	// writes early only if the program has asked for that.
	ForDropIns
	// ForNobody leaves the hub to serve FindHub and WithReports.
	ForNobody
)

// DropInHub returns the hub ForDropIns of a configuration, or nil if it has none.
// It calls the configuration's wrappers, but sends no request.
func DropInHub(config *rest.Config) *Hub {
	p := new(probe)
	if config.WrapTransport != nil {
		config.WrapTransport(p)
	}
	return p.hub
}

// probe is the transport that DropInHub has wrapped. The user's wrappers cannot be
// looked into from above, but the hubs lie below them, and so can find the probe.
type probe struct {
	http.RoundTripper // nil
	hub               *Hub
}

// answerProbe notes the hub in the probe, if next leads to one.
func (h *Hub) answerProbe(next http.RoundTripper) {
	switch next := next.(type) {
	case *transport:
		h.answerProbe(next.next)
	case *probe:
		if h.Audience == ForDropIns {
			next.hub = h
		}
	}
}

// coverKey is the context key of CoverEarlierWrites.
type coverKey struct{}

// CoverEarlierWrites returns the context for a drop-in's list at the version 0, which the
// server may answer from an outdated cache. A hub ForDropIns turns that list into a
// consistent read, so that it has the writes from before the informer has subscribed. The
// informer cannot do that itself, because only a request reveals its client's hub.
func CoverEarlierWrites(ctx context.Context) context.Context {
	return context.WithValue(ctx, coverKey{}, true)
}

// coverEarlierWrites returns the request that is to be sent in place of a read.
func (h *Hub) coverEarlierWrites(sent *http.Request) *http.Request {
	if h.Audience != ForDropIns || sent.Context().Value(coverKey{}) == nil {
		return sent
	}

	query := sent.URL.Query()
	query.Del("resourceVersion")
	query.Del("resourceVersionMatch")
	consistent := sent.Clone(sent.Context())
	consistent.URL.RawQuery = query.Encode()
	return consistent
}
