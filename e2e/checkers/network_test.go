//go:build unix

package checkers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/sleep"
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

// network injects faults between Hark and the server, as a proxy would. It spares Leases.
type network struct {
	random *random           // for single requests
	count  func(name string) // is called for each fault

	mu         sync.Mutex
	conditions conditions
	watches    []*watchBody // those that are open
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

// disturbUntil changes the conditions every few seconds. When ctx ends, it ends the faults and returns.
func (n *network) disturbUntil(ctx context.Context, r *random) {
	repeat(ctx, r, 5*time.Second, n.disturb)
	n.setConditions(conditions{})
}

func (n *network) cutWatches(percent int) {
	n.mu.Lock()
	watches := slices.Clone(n.watches)
	n.mu.Unlock()
	for _, body := range watches {
		if n.inject("cut watches", percent) {
			body.cancel(io.ErrUnexpectedEOF)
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

type roundTripperFunc func(*http.Request) (*http.Response, error)

func (f roundTripperFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// wrap is for rest.Config.Wrap.
func (n *network) wrap(next http.RoundTripper) http.RoundTripper {
	return roundTripperFunc(func(r *http.Request) (*http.Response, error) {
		switch {
		case strings.Contains(r.URL.Path, "/leases"):
			return next.RoundTrip(r)
		case r.Method != http.MethodGet:
			return n.write(next, r)
		case r.URL.Query().Has("watch"):
			return n.watch(next, r)
		case n.inject("reads refused with 429", n.currentConditions().refusedReads):
			response := refusal(r, http.StatusTooManyRequests, metav1.StatusReasonTooManyRequests)
			response.Header.Set("Retry-After", "1")
			return response, nil
		}
		return next.RoundTrip(r)
	})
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
		return refusal(r, http.StatusGone, metav1.StatusReasonExpired), nil
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	response, err := next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel(nil)
		return nil, err
	}
	body := &watchBody{network: n, ctx: ctx, cancel: cancel, chunks: make(chan chunk, 1024)}
	go body.receive(response.Body)
	response.Body = body
	n.mu.Lock()
	defer n.mu.Unlock()
	n.watches = append(n.watches, body)
	return response, nil
}

func refusal(r *http.Request, code int, reason metav1.StatusReason) *http.Response {
	status := fmt.Sprintf(`{"apiVersion":"v1","kind":"Status","status":"Failure","code":%d,"reason":%q,"message":"injected"}`, code, reason)
	return &http.Response{
		StatusCode: code,
		Header:     http.Header{"Content-Type": {"application/json"}},
		Body:       io.NopCloser(strings.NewReader(status)),
		Request:    r,
	}
}

// watchBody delivers the response to a watch late, and can be cut.
type watchBody struct {
	network *network
	ctx     context.Context // of the request; its cause is the error of a cut
	cancel  context.CancelCauseFunc
	chunks  chan chunk // when it is full, the server has to wait
	current chunk      // what Read has not returned yet
}

// chunk is the result of one read from the server.
type chunk struct {
	data []byte
	err  error
	due  time.Time
}

func (b *watchBody) receive(source io.ReadCloser) {
	defer source.Close()
	buffer := make([]byte, 16<<10)
	for {
		size, err := source.Read(buffer)
		delay := b.network.currentConditions().watchDelay
		select {
		case b.chunks <- chunk{bytes.Clone(buffer[:size]), err, time.Now().Add(delay)}:
		case <-b.ctx.Done():
			return
		}
		if err != nil {
			return
		}
		if delay > 0 {
			b.network.count("late reads of a watch")
		}
	}
}

func (b *watchBody) Read(p []byte) (int, error) {
	for len(b.current.data) == 0 {
		if b.current.err != nil {
			return 0, b.current.err
		}
		b.current = b.nextChunk()
	}
	size := copy(p, b.current.data)
	b.current.data = b.current.data[size:]
	return size, nil
}

// nextChunk waits until a chunk is due. A cut loses the chunks that wait.
func (b *watchBody) nextChunk() chunk {
	select {
	case next := <-b.chunks:
		_ = sleep.For(b.ctx, time.Until(next.due)) // it fails only if ctx has ended
		if b.ctx.Err() == nil {
			return next
		}
	case <-b.ctx.Done():
	}
	return chunk{err: context.Cause(b.ctx)}
}

func (b *watchBody) Close() error {
	b.cancel(nil)
	n := b.network
	n.mu.Lock()
	defer n.mu.Unlock()
	n.watches = slices.DeleteFunc(n.watches, func(other *watchBody) bool { return other == b })
	return nil
}
