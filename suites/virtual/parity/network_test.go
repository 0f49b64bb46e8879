package parity

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

const (
	// roundTrip is the time of each request. The server acts in the middle of it,
	// so a watch that is not late brings a write before its response. That is the
	// peer's best case, because it then reads nothing stale.
	roundTrip = 10 * time.Millisecond

	// watchSeconds limits the timeout of a watch. Both sides choose theirs at
	// random, from 5 minutes upwards. It is no whole number of minutes, so the end
	// of a watch does not race with a bookmark.
	watchSeconds = 290
)

// refusal selects the one request that gets a 429. The zero value selects none.
type refusal struct {
	class  string // see flaky.ClassOf
	number int    // within the class, from 1
}

func (r refusal) String() string { return fmt.Sprintf("%s #%d", r.class, r.number) }

// traffic is what a controller has sent and received.
type traffic struct {
	classes map[string]int // the number of requests of each class
	bytes   int            // of URLs and bodies, in both directions

	// unversioned counts the successful writes whose response has no version, and
	// does not say that the object is gone: evictions.
	unversioned int
	refused     bool

	// forbidden counts the responses with 403.
	forbidden int
}

func (t traffic) requests() int {
	sum := 0
	for _, n := range t.classes {
		sum += n
	}
	return sum
}

// network lies between a controller and the server, below Hark's own transport.
// It delays, counts and refuses requests.
type network struct {
	refusal refusal
	// written gets a signal whenever the server has handled a write.
	written chan struct{}

	mu         sync.Mutex
	traffic    traffic
	discovered bool
	lastSkew   time.Duration
}

func newNetwork(r refusal) *network {
	return &network{
		refusal: r,
		written: make(chan struct{}, 1),
		traffic: traffic{classes: map[string]int{}},
	}
}

func (n *network) intercept(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	isFree := isForElection(r) || n.takeFreeDiscovery(r)
	if isFree {
		return next.RoundTrip(r)
	}

	back := func() time.Duration { return roundTrip / 2 }
	response, err := testbed.RoundTrip(r, roundTrip/2+n.skew(), back, func() (*http.Response, error) {
		return n.send(next, withFixedWatchTimeout(r))
	})
	if err != nil {
		return nil, err
	}

	flaky.OnRead(response, n.countBytes)
	return response, nil
}

// isForElection reports whether a request belongs to leader election. Those are
// not counted, because their number would hide all others.
func isForElection(r *http.Request) bool {
	class := flaky.ClassOf(r)
	return strings.HasSuffix(class, " leases") || class == "POST events"
}

// allowDiscovery makes the next discovery request free. It is called for each
// new replica.
func (n *network) allowDiscovery() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.discovered = false
}

// skew returns a few nanoseconds, a little more with each request. Without it,
// requests and late events would arrive at the same instants, and the scheduler
// would decide which events a queue merges.
func (n *network) skew() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastSkew += 3 * time.Nanosecond
	return n.lastSkew
}

// takeFreeDiscovery uses up the free request that allowDiscovery grants, and
// returns true, if r is a replica's first discovery request. That one is free
// because the peer's mapper knows the kinds in advance.
func (n *network) takeFreeDiscovery(r *http.Request) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.discovered || flaky.ClassOf(r) != flaky.Discovery {
		return false
	}
	n.discovered = true
	return true
}

func (n *network) send(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	if refused := n.countRequest(r); refused {
		return flaky.Throttle(r), nil
	}

	response, err := next.RoundTrip(r)
	if err == nil && response.StatusCode == http.StatusForbidden {
		n.mu.Lock()
		n.traffic.forbidden++
		n.mu.Unlock()
	}
	if err != nil || r.Method == http.MethodGet {
		return response, err
	}

	if response.StatusCode == http.StatusCreated && strings.HasSuffix(r.URL.Path, "/eviction") {
		n.mu.Lock()
		n.traffic.unversioned++
		n.mu.Unlock()
	}

	// One pending signal is enough, because awaitWrite reads the newest state.
	chans.TrySignal(n.written)
	return response, nil
}

func (n *network) countRequest(r *http.Request) (refused bool) {
	class := flaky.ClassOf(r)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.traffic.classes[class]++
	n.traffic.bytes += len(r.URL.RequestURI()) + int(max(r.ContentLength, 0))

	if n.refusal != (refusal{class, n.traffic.classes[class]}) {
		return false
	}
	n.traffic.refused = true
	return true
}

func (n *network) snapshot() traffic {
	n.mu.Lock()
	defer n.mu.Unlock()
	t := n.traffic
	t.classes = maps.Clone(t.classes)
	return t
}

func (n *network) countBytes(size int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.traffic.bytes += size
}

// withFixedWatchTimeout replaces the random timeout of a watch, so that the
// number of watches in a long run does not depend on chance.
func withFixedWatchTimeout(r *http.Request) *http.Request {
	query := r.URL.Query()
	seconds, _ := strconv.Atoi(query.Get("timeoutSeconds"))
	if !query.Has("watch") || seconds <= watchSeconds {
		return r
	}

	query.Set("timeoutSeconds", strconv.Itoa(watchSeconds))
	r = r.Clone(r.Context())
	r.URL.RawQuery = query.Encode()
	return r
}

// client-go does not wait for a list that is under way when its informer stops.
// If that request slept on, it would outlive its run, and synctest would report
// a deadlock.
func TestNetwork_endsARequestWithItsContext(t *testing.T) {
	server := flaky.Intercept(func(_ http.RoundTripper, r *http.Request) (*http.Response, error) {
		return flaky.Respond(r, http.StatusOK, "{}"), nil
	})(nil)

	// One timeout ends the request on its way to the server, and the other on its
	// way back.
	for _, timeout := range []time.Duration{roundTrip / 4, roundTrip * 3 / 4} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			request := httptest.NewRequestWithContext(ctx, http.MethodGet, "/api/v1/pods", nil)

			began := time.Now()
			response, err := newNetwork(refusal{}).intercept(server, request)
			if err == nil {
				_ = response.Body.Close()
			}

			if took := time.Since(began); err == nil || took != timeout {
				t.Errorf("the request returned %v after %v, want an error after %v",
					err, took, timeout)
			}
		})
	}
}
