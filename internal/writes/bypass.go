package writes

import (
	"context"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
)

// bypassDetector notices writes that do not pass a Hub, because their client
// was made from another configuration. Caches cannot show such a write before
// the watch delivers it, so the controller warns of it.
//
// The detector travels in a context, as an httptrace.ClientTrace. So net/http
// tells it of the headers of every request with that context, whichever client
// sends it. The headers do not say which request they belong to. The detector
// therefore ignores all of them while any request with the context passes the
// hub, and may overlook a write then.
type bypassDetector struct {
	hub    *Hub
	report func()

	// requestsInHub counts the requests with this context that are in the hub's
	// transport. A request that has failed there stays counted for good, because
	// its headers may still be written later. transport.RoundTrip maintains it.
	requestsInHub atomic.Int32
	// isForServer says whether the last Host header (:authority in HTTP/2) has
	// named the hub's server.
	isForServer atomic.Bool
}

// bypassKey is the context key of a *bypassDetector.
type bypassKey struct{}

// DetectBypass returns a context that calls report if it is used for a write to
// the hub's server, by a client that is not made from the hub's configuration.
// It may miss such a write: see bypassDetector. report must not block.
func (h *Hub) DetectBypass(ctx context.Context, report func()) context.Context {
	d := &bypassDetector{hub: h, report: report}
	ctx = context.WithValue(ctx, bypassKey{}, d)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaderField: d.noteHeader})
}

// noteHeader is called for each header that is sent, and reports a write when
// it sees a Content-Type for the hub's host. It relies on the host coming
// first, and on client-go sending a body only with a write. httptrace does not
// show the request itself, so there is nothing else to go by.
func (d *bypassDetector) noteHeader(name string, values []string) {
	switch {
	case d.requestsInHub.Load() > 0:
		// The header may belong to a request that does pass the hub.
	case name == "Host", name == ":authority":
		d.isForServer.Store(values[0] == d.hub.host)
	case strings.EqualFold(name, "Content-Type") && d.isForServer.Load():
		d.report()
	}
}
