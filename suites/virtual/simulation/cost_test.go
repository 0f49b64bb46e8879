package simulation

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// These bounds hold for any history, so they are generous. The probes have the exact ones.

// sentRequest is a request that Hark has sent by itself: see isHarksOwn.
type sentRequest struct {
	at     time.Duration
	method string
	url    string
	// isSmall is set for a request for one object.
	isSmall bool
}

func (r sentRequest) String() string { return fmt.Sprintf("%s %s at %v", r.method, r.url, r.at) }

// isHarksOwn reports whether a request is for objects, and is not a write by a
// reconcile. Requests for Leases and discovery do not count.
func isHarksOwn(r *http.Request) bool {
	kind, _ := targetOf(r)
	return kind != "" && r.Context().Value(ownWriteKey{}) == nil
}

// countRequest records requests at the client's end of the link, so that those
// which a fault stops count too.
func (r *replica) countRequest(next http.RoundTripper, request *http.Request) (*http.Response, error) {
	if isHarksOwn(request) {
		kind, _ := targetOf(request)
		isSmall := !strings.HasSuffix(request.URL.Path, kind) ||
			strings.Contains(request.URL.RawQuery, "metadata.name")
		r.locked(func() {
			r.sent = append(r.sent, sentRequest{r.now(), request.Method, request.URL.RequestURI(), isSmall})
		})
	}
	return next.RoundTrip(request)
}

// checkCosts checks that the calls and requests of a whole history are bounded by what has happened in it.
func (h *history) checkCosts() {
	// Each of these may let a process list its kinds, and reconcile all keys.
	starts := h.Replicas*max(h.Shards, 1) + len(h.incidents) + len(h.guests) + h.scopeChanges

	calls := 0
	for i, all := range h.reconciles {
		calls += len(all)

		// Any change can concern the key, because a full buffer or a failed mapping
		// requeues all keys.
		limit := h.serial + h.enqueues + 2*starts
		limit += int(h.now() / cmp.Or(h.Resync, defaultResync))
		for _, r := range all {
			if !r.handled() && r.outcome != waiting {
				limit++
			}
		}

		if len(all) > limit {
			h.violations.add("too many reconciles", "%v has %d, want at most %d", i, len(all), limit)
		}
	}

	small, large := 0, 0
	for _, r := range h.sent {
		if r.isSmall {
			small++
		} else {
			large++
		}
	}

	// These are for one request. The server ends each watch after five minutes or more.
	retries := h.faultSeconds() + h.Replicas*int(h.now()/(5*time.Minute))
	watches := (len(h.kinds()) + 2) * (len(namespaces) + h.Fillers)

	// Without streaming lists a watch begins with three requests, and a term adds two. The
	// deletion of a collection may cost a list of its namespace.
	if limit := watches*(5*starts+retries) + h.serial; large > limit {
		h.violations.add("too many lists and watches", "%d, want at most %d", large, limit)
	}

	small -= h.fetchedAtRest // the test has asked for these
	if h.DivideCache {       // an informer without a shard lists and watches a name that does not exist
		small -= 3 * h.Replicas * len(h.kinds())
	}
	if limit := 2*(h.serial+calls+starts) + retries*len(h.ids); small > limit {
		h.violations.add("too many small requests", "%d, want at most %d", small, limit)
	}
}

// faultSeconds returns the sum of the lengths of all faults so far.
func (h *history) faultSeconds() (seconds int) {
	for _, i := range h.incidents {
		if i.kind == watchFault || i.kind == linkFault {
			seconds += int((min(i.to, h.now()) - i.from).Seconds())
		}
	}
	return seconds
}
