package generated

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/flaky"
)

// network lies between the replicas and the server, below Hark's own transport.
// It delays and counts requests, throttles lists, and calls the webhook.
type network struct {
	world *world
	// throttles is the number of throttleLists events that are under way.
	throttles atomic.Int32
	// sent is the number of delayed requests and responses.
	sent atomic.Int64

	mu sync.Mutex
	// otherWrites has the time at which somebody else last wrote each object.
	otherWrites map[target]time.Time
}

// target is the object or the collection that a request is about.
type target struct {
	resource resource
	name     string
}

func newNetwork(w *world) *network {
	return &network{world: w, otherWrites: map[target]time.Time{}}
}

// maxOneWay limits the time to the server, and the time back.
const maxOneWay = 10 * time.Millisecond

// oneWay returns the time of the next request or response. If that were constant,
// two workers could march in step, and repeat a conflict for ever.
func (n *network) oneWay() time.Duration {
	return maxOneWay - n.world.jitter(-time.Duration(n.sent.Add(1)), maxOneWay*9/10)
}

// targetOf returns the target of a request, and its subresource.
func targetOf(r *http.Request) (t target, subresource string) {
	_, class, _ := strings.Cut(flaky.ClassOf(r), " ")
	plural, subresource, _ := strings.Cut(class, "/")
	_, rest, _ := strings.Cut(r.URL.Path, "/"+plural+"/")
	name, _, _ := strings.Cut(rest, "/")
	return target{resource(plural), name}, subresource
}

func (n *network) intercept(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	t, subresource := targetOf(r)
	if !slices.Contains(resources, t.resource) {
		// Discovery and leader election are not the program's requests.
		return next.RoundTrip(r)
	}

	delay := n.oneWay()
	query := r.URL.Query()
	isList := r.Method == http.MethodGet && t.name == "" &&
		(!query.Has("watch") || query.Has("sendInitialEvents") && !n.world.has(oldServer))
	isThrottled := isList && n.throttles.Load() > 0
	if isList && !isThrottled {
		delay += n.world.listDelay
	}
	if err := sleep.For(r.Context(), delay); err != nil {
		return nil, err
	}

	var response *http.Response
	var err error
	switch {
	case isThrottled:
		response = flaky.Throttle(r)
	case r.Method == http.MethodGet:
		response, err = next.RoundTrip(r)
	default:
		response, err = n.write(next, r, t, subresource)
	}
	if err != nil {
		return nil, err
	}
	n.world.tracef("  %s %s: %d", r.Method, r.URL.RequestURI(), response.StatusCode)

	if err := sleep.For(r.Context(), n.oneWay()); err != nil {
		_ = response.Body.Close()
		return nil, err
	}
	return response, nil
}

func (n *network) write(
	next http.RoundTripper, r *http.Request, t target, subresource string,
) (*http.Response, error) {
	defer n.world.observer.noteChange()
	isStamped := t.resource == n.world.stamped && subresource == "" && r.Method != http.MethodDelete
	isContested := isStamped || n.mayLackOtherWrite(t)

	n.world.count(func(c *counts) {
		c.writes++
		if subresource == "eviction" {
			c.evictions++
		}
		if isContested {
			c.contestedWrites[t.resource]++
		}
	})
	if isStamped {
		return sendStamped(next, r)
	}
	return next.RoundTrip(r)
}

func (n *network) noteOtherWriter(r resource, name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.otherWrites[target{r, name}] = time.Now()
}

// mayLackOtherWrite reports whether another writer has changed an object so
// recently that a cache may not have the change.
func (n *network) mayLackOtherWrite(t target) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	last, ok := n.otherWrites[t]
	return ok && time.Since(last) <= n.world.longestLag(t.resource)+2*maxOneWay
}

// longestLag returns the longest time by which the watch of a kind is ever late.
func (d description) longestLag(r resource) time.Duration {
	lag := d.lags[r]
	for _, e := range d.events {
		if e.what == silentWatch && e.resource == r {
			lag += e.lasts
		}
	}
	return lag
}
