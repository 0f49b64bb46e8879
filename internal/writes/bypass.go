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
// The detector travels in a context. net/http tells it of the headers of every
// request with that context, whichever client sends it. It may overlook a write
// while another request with the context passes the hub.
type bypassDetector struct {
	hub    *Hub
	report func()

	// passing counts the requests that are in the hub's transport, and those that
	// have failed there: the headers of these may still be written later.
	passing atomic.Int32
	// isForServer says whether the last host in a header was that of the hub.
	isForServer atomic.Bool
}

// bypassKey is the context key of a *bypassDetector.
type bypassKey struct{}

// DetectBypass returns a context that calls report if it is used for a write to
// the hub's server, by a client that is not made from the hub's configuration.
// report must not block.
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
	case d.passing.Load() > 0:
		// The header may belong to a request that does pass the hub.
	case name == "Host", name == ":authority":
		d.isForServer.Store(values[0] == d.hub.host)
	case strings.EqualFold(name, "Content-Type") && d.isForServer.Load():
		d.report()
	}
}
