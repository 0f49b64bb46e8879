//go:build unix

package checkers

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/testing/flaky"
)

var errResponseLost = errors.New("the network has lost the response")

// conditions are the faults of a network at one time. The zero value has none.
type conditions struct {
	watchDelay time.Duration

	// Each is a percentage of the requests that it can apply to.
	lostResponses  int // to writes, which the server has executed
	lateResponses  int // to writes, so that the watch may be first
	expiredWatches int // get 410 Gone when they resume
	refusedReads   int // get 429 Too Many Requests
}

// network chooses the faults between Hark and the server, and counts them.
// Requests for Leases get no faults.
type network struct {
	random  *random           // for single requests
	count   func(name string) // is called for each fault
	watches *flaky.Network

	mu         sync.Mutex
	conditions conditions
}

func newNetwork(r *random, count func(name string)) *network {
	n := &network{random: r, count: count}
	n.watches = flaky.New(flaky.Options{WatchLag: n.watchLag})
	return n
}

func (n *network) watchLag() time.Duration {
	delay := n.currentConditions().watchDelay
	if delay > 0 {
		n.count("late reads of a watch")
	}
	return delay
}

func (n *network) setConditions(c conditions) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conditions = c
}

func (n *network) currentConditions() conditions {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.conditions
}

// disturb chooses new conditions, and may cut some watches.
func (n *network) disturb(r *random) {
	n.setConditions(conditions{
		watchDelay:     pick(r, 0, 0, 200*time.Millisecond, 1500*time.Millisecond, 4*time.Second),
		lostResponses:  pick(r, 0, 5),
		lateResponses:  pick(r, 0, 10),
		expiredWatches: pick(r, 0, 50),
		refusedReads:   pick(r, 0, 0, 3),
	})
	n.cutWatches(pick(r, 0, 20))
}

// disturbUntil changes the conditions every few seconds. When ctx ends, it ends
// the faults and returns.
func (n *network) disturbUntil(ctx context.Context, r *random) {
	repeat(ctx, r, 5*time.Second, n.disturb)
	n.setConditions(conditions{})
}

func (n *network) cutWatches(percent int) {
	for _, stream := range n.watches.Streams() {
		if n.inject("cut watches", percent) {
			stream.Break()
		}
	}
}

// inject decides whether a fault occurs, and counts it.
func (n *network) inject(fault string, percent int) bool {
	if !n.random.chance(percent) {
		return false
	}
	n.count(faultPrefix + fault)
	return true
}

func (n *network) intercept(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	switch {
	case strings.Contains(r.URL.Path, "/leases"):
		return next.RoundTrip(r)
	case r.Method != http.MethodGet:
		return n.write(next, r)
	case r.URL.Query().Has("watch"):
		return n.watch(next, r)
	case n.inject("reads refused with 429", n.currentConditions().refusedReads):
		return flaky.Throttle(r), nil
	}
	return next.RoundTrip(r)
}

func (n *network) write(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	response, err := next.RoundTrip(r)
	if err != nil {
		return nil, err
	}

	current := n.currentConditions()
	if n.inject("lost responses", current.lostResponses) {
		response.Body.Close()
		return nil, errResponseLost
	}
	if n.inject("late responses", current.lateResponses) {
		time.Sleep(n.random.duration(800 * time.Millisecond))
	}
	return response, nil
}

func (n *network) watch(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	resumes := !r.URL.Query().Has("sendInitialEvents")
	if resumes && n.inject("watches expired with 410", n.currentConditions().expiredWatches) {
		return flaky.Refuse(r, http.StatusGone, metav1.StatusReasonExpired), nil
	}
	return n.watches.Wrap(next).RoundTrip(r)
}
