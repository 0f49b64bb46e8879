package programs

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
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
	// failing has the kinds whose next write fails.
	failing map[resource]bool
}

// target is the object or the collection that a request is about.
type target struct {
	resource resource
	name     string
}

func newNetwork(w *world) *network {
	return &network{world: w, otherWrites: map[target]time.Time{}, failing: map[resource]bool{}}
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
	t, _ := targetOf(r)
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
	if isList && r.Context().Value(inWriteKey{}) != nil {
		n.noteListOfWrite(isThrottled)
	}

	var isContested bool
	send := func() (response *http.Response, err error) {
		switch {
		case isThrottled:
			response = flaky.Throttle(r)
		case r.Method == http.MethodGet:
			response, err = next.RoundTrip(r)
		default:
			isContested = n.isStamped(r) || n.mayLackOtherWrite(t)
			response, err = n.write(next, r)
		}
		if err == nil {
			n.world.tracef("  %s %s: %d", r.Method, r.URL.RequestURI(), response.StatusCode)
		}
		return response, err
	}
	response, err := testbed.RoundTrip(r, delay, n.oneWay, send)
	if err != nil {
		return nil, err
	}

	if answered, ok := r.Context().Value(answeredKey{}).(*time.Time); ok && isContested && isSuccess(response) {
		*answered = time.Now()
	}
	return response, nil
}

// inWriteKey marks the context of hark.Apply and hark.Prune.
type inWriteKey struct{}

func inWrite(ctx context.Context) context.Context { return context.WithValue(ctx, inWriteKey{}, true) }

func (n *network) noteListOfWrite(isThrottled bool) {
	cost := n.world.listDelay
	if isThrottled {
		cost = flaky.RetryAfter
	}
	n.world.count(func(c *counts) { c.slowListsOfWrites += cost })
}

func isSuccess(r *http.Response) bool { return r.StatusCode < http.StatusMultipleChoices }

// answeredKey is the context key of a *time.Time. It is set when a response leaves the
// network that may show another writer's change, and stays zero for all others.
type answeredKey struct{}

// maxWaitForOthers is the limit that the docs give for the wait of one write.
const maxWaitForOthers = 2 * time.Second

// measureWait lies above Hark's transport, and counts for how long that holds a
// response back because of another writer.
func (n *network) measureWait(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	var answered time.Time
	response, err := next.RoundTrip(r.WithContext(context.WithValue(r.Context(), answeredKey{}, &answered)))
	if !answered.IsZero() {
		n.world.count(func(c *counts) { c.waitsForOthers += min(time.Since(answered), maxWaitForOthers) })
	}
	return response, err
}

func (n *network) write(next http.RoundTripper, r *http.Request) (response *http.Response, err error) {
	w := n.world
	t, subresource := targetOf(r)
	before := w.server.Version()
	switch {
	case n.takeFailure(t.resource):
		response = flaky.Refuse(r, http.StatusInternalServerError, metav1.StatusReasonInternalError)
	case n.isStamped(r):
		response, err = sendStamped(next, r)
	default:
		response, err = next.RoundTrip(r)
	}
	isNeedless := err == nil && isSuccess(response) && w.server.Version() == before

	w.count(func(c *counts) {
		c.writes++
		if isNeedless {
			c.needlessWrites++
		}
		if subresource == "eviction" {
			c.evictions++
		}
	})
	if t.resource == secrets {
		w.noteNewPasswords()
	}
	w.observer.noteChange()
	return response, err
}

// isStamped reports whether the webhook changes a write.
func (n *network) isStamped(r *http.Request) bool {
	t, subresource := targetOf(r)
	return t.resource == n.world.stamped && subresource == "" && r.Method != http.MethodDelete
}

func (n *network) failNextWrite(r resource) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failing[r] = true
}

// takeFailure returns true once after failNextWrite.
func (n *network) takeFailure(r resource) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	fails := n.failing[r]
	delete(n.failing, r)
	return fails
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
