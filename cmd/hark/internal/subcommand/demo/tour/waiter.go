package tour

import (
	"sync/atomic"

	"github.com/gocampus/hark/internal/informer"
)

// eventWaiter lets the demo wait until an event of an informer is printed, so
// that the narration does not run ahead of the events. The demo calls expect,
// makes a write, and then waits for the channel that expect has returned.
//
// It is safe for concurrent use, and the zero value is ready to use.
type eventWaiter struct {
	// expected is the event that the demo waits for, or nil if there is none.
	// expect sets it, and markPrinted clears it when it is met.
	expected atomic.Pointer[expectation]
}

// expectation is an event for which the demo waits.
type expectation struct {
	match func(informer.Event) bool
	met   chan struct{} // closed when a matching event is printed
}

// expect returns a channel that is closed when a matching event is printed
// after this call. There is only one expectation at a time, so the channel of
// an earlier one that has not been met will never be closed.
func (w *eventWaiter) expect(match func(informer.Event) bool) <-chan struct{} {
	e := &expectation{match: match, met: make(chan struct{})}
	w.expected.Store(e)
	return e.met
}

// markPrinted closes the channel of the current expectation if event matches
// it. player.printChanges calls it after each event that it prints.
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
