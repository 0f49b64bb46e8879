package tour

import (
	"sync/atomic"

	"github.com/gocampus/hark/internal/informer"
)

// eventWaiter lets a step of the demo wait until an event is printed, so that
// the narration does not run ahead of the events. The zero value is ready to
// use.
type eventWaiter struct {
	expected atomic.Pointer[expectation]
}

// expectation is an event for which a step waits.
type expectation struct {
	match func(informer.Event) bool
	met   chan struct{} // closed when a matching event is printed
}

// expect returns a channel that is closed when a matching event is shown after
// this call. It replaces the previous expectation.
func (w *eventWaiter) expect(match func(informer.Event) bool) <-chan struct{} {
	e := &expectation{match: match, met: make(chan struct{})}
	w.expected.Store(e)
	return e.met
}

// markPrinted is called with each event after it is printed.
func (w *eventWaiter) markPrinted(event informer.Event) {
	e := w.expected.Load()
	if e == nil || !e.match(event) {
		return
	}

	// Several informers print events. Only the one that clears the expectation
	// may close its channel.
	if w.expected.CompareAndSwap(e, nil) {
		close(e.met)
	}
}
