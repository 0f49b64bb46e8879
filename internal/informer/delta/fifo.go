package delta

import (
	"context"
	"errors"
	"math"
	"sync"
)

// ErrClosed is returned by Pop once the queue was closed.
var ErrClosed = errors.New("delta: queue is closed")

// FIFO is the DeltaFIFO: it holds the events that wait for one handler. It adds
// a lock and a blocking Pop to an eventList. Push and Wake are separate, so
// that a batch of changes wakes the handler only once.
//
// It is safe for concurrent use, but only one goroutine may call Pop.
type FIFO struct {
	// wake holds at most one token, so that a Wake between tryPop and the wait in
	// Pop is not lost.
	wake chan struct{}

	mu      sync.Mutex // guards the fields below
	pending *eventList
	// asleep is set when Pop finds the queue empty, and cleared by the Wake that
	// sends it a token.
	asleep bool

	// closed is set by Close. Pop returns no event after that.
	closed bool
}

// Unbounded is the bound of a queue that merges nothing, as in client-go.
const Unbounded = math.MaxInt

// New returns an empty queue. bound is the number of events, over all keys,
// that may wait behind an earlier event of their key. A further change of a key
// that has a waiting event is merged into that event. The same happens if the
// waiting events take too much memory (see maxOutdated), unless bound is
// Unbounded.
func New(bound int) *FIFO {
	return &FIFO{wake: make(chan struct{}, 1), pending: newEventList(bound)}
}

// Push adds a change without waking Pop: call Wake after the last change. It
// never blocks. A closed queue drops the change.
func (f *FIFO) Push(c Change) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.closed {
		f.pending.push(c)
	}
}

// Mark adds a mark: an event of the type Mark, which Pop returns after all
// earlier events. It does not wake Pop. The FIFO only passes reached on in
// Event.Reached, for the caller of Pop to close. A closed queue drops the mark.
func (f *FIFO) Mark(reached chan<- struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.closed {
		f.pending.addMark(reached)
	}
}

// MarkMissedChanges makes Pop return a mark with Event.Overflow, as it does
// after a merge. It is for changes that the handler has missed for another
// reason. It does not wake Pop.
func (f *FIFO) MarkMissedChanges() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pending.markMissedChanges()
}

// Wake wakes a waiting Pop if there is an event, or the queue is closed.
func (f *FIFO) Wake() {
	f.mu.Lock()
	hasWork := f.closed || !f.pending.empty()
	mustWake := f.asleep && hasWork
	if mustWake {
		f.asleep = false
	}
	f.mu.Unlock()
	if !mustWake {
		return
	}

	select {
	case f.wake <- struct{}{}:
	default:
		// A token is left from a Pop whose context has ended, and one is enough.
	}
}

// Pop waits for the next event. It returns ErrClosed after Close, or the cause
// of ctx.
func (f *FIFO) Pop(ctx context.Context) (Event, error) {
	for {
		if ctx.Err() != nil {
			return Event{}, context.Cause(ctx)
		}
		if event, ok, err := f.tryPop(); ok || err != nil {
			return event, err
		}

		select {
		case <-f.wake:
		case <-ctx.Done():
		}
	}
}

// tryPop returns the next event without waiting. If there is none, it sets
// asleep under the same lock, so that the next Wake sees it.
func (f *FIFO) tryPop() (event Event, ok bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.closed {
		return Event{}, false, ErrClosed
	}

	event, ok = f.pending.pop()
	f.asleep = !ok
	return event, ok, nil
}

// Close drops all events and ends Pop. It may be called more than once.
func (f *FIFO) Close() {
	f.mu.Lock()
	f.closed = true

	// Replace the list to free the events. Nothing is pushed from now on, so the
	// bound does not matter.
	f.pending = newEventList(0)
	f.mu.Unlock()

	f.Wake()
}

// Len returns the number of waiting events.
func (f *FIFO) Len() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pending.length
}
