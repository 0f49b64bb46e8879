package delta

import (
	"context"
	"errors"
	"math"
	"sync"
)

// ErrClosed is returned by Pop once the queue was closed.
var ErrClosed = errors.New("delta: queue is closed")

// Queue has the events that wait for one handler. It is safe for concurrent use, but only one
// goroutine may call Pop.
type Queue struct {
	wake chan struct{} // wakes Pop

	mu      sync.Mutex
	pending *eventList
	asleep  bool // Pop waits
	closed  bool
}

// Unbounded is the bound of a queue that merges nothing, as in client-go.
const Unbounded = math.MaxInt

// New returns an empty queue. bound is the number of events that may wait behind the first one of
// their key. Further changes are merged.
func New(bound int) *Queue {
	return &Queue{wake: make(chan struct{}, 1), pending: newEventList(bound)}
}

// Push adds a change without waking Pop: call Wake after the last change. It never blocks. A closed
// queue drops the change.
func (q *Queue) Push(c Change) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.pending.push(c)
	}
}

// Mark adds a mark: an event without a Type, which Pop returns after all earlier events. It does not
// wake Pop.
func (q *Queue) Mark(reached chan<- struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.pending.link(&entry{mark: true, reached: reached})
	}
}

// MarkMissedChanges reports an overflow, as a merge does. It does not wake Pop.
func (q *Queue) MarkMissedChanges() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending.markMissedChanges()
}

// Wake wakes Pop if there is an event.
func (q *Queue) Wake() {
	q.mu.Lock()
	wake := q.asleep && (q.closed || !q.pending.empty())
	q.asleep = q.asleep && !wake
	q.mu.Unlock()
	if !wake {
		return
	}
	select {
	case q.wake <- struct{}{}:
	default: // a token is left from a Pop whose ctx has ended
	}
}

// Pop waits for the next event. It returns ErrClosed after Close, or the cause of ctx.
func (q *Queue) Pop(ctx context.Context) (Event, error) {
	for {
		if ctx.Err() != nil {
			return Event{}, context.Cause(ctx)
		}
		if event, ok, err := q.tryPop(); ok || err != nil {
			return event, err
		}
		select {
		case <-q.wake:
		case <-ctx.Done():
		}
	}
}

func (q *Queue) tryPop() (event Event, ok bool, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return Event{}, false, ErrClosed
	}
	event, ok = q.pending.pop()
	q.asleep = !ok
	return event, ok, nil
}

// Close drops all events and ends Pop. It may be called more than once.
func (q *Queue) Close() {
	q.mu.Lock()
	q.closed = true
	q.pending = newEventList(0)
	q.mu.Unlock()
	q.Wake()
}

// Len returns the number of waiting events.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.pending.length
}
