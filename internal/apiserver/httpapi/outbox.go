package httpapi

import (
	"context"
	"time"

	"github.com/gocampus/hark/internal/apiserver/fault"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// outbox delays the events of one watch, so that a test can make a client's
// cache stale. watchStream adds what it reads from the store, and sendDue
// passes it on in the same order once the delay is over. Without a delay, each
// call of sendDue empties the outbox.
type outbox struct {
	// faults holds all faults that tests have injected into the server. The
	// delay is the longest EventDelay of those that match request.
	faults *fault.Set
	// request describes the watch, for matching it against the faults.
	request fault.Request
	// minDelay is a lower bound of the delay, which applies even without a
	// fault. It comes from WithEventDelay.
	minDelay time.Duration

	// batches holds what was read but not sent yet, the oldest first.
	batches []outgoingBatch
}

// outgoingBatch holds the events of one poll of the store, and the bookmark
// that follows them.
type outgoingBatch struct {
	readAt   time.Time
	events   []service.Event
	bookmark uint64 // its resourceVersion, or 0 for none
}

// add queues the result of a poll, unless there is nothing to send. bookmark is
// the resourceVersion of a bookmark that follows the events, or 0 for none.
func (o *outbox) add(events []service.Event, bookmark uint64) {
	if len(events) > 0 || bookmark > 0 {
		o.batches = append(o.batches, outgoingBatch{
			readAt:   time.Now(),
			events:   events,
			bookmark: bookmark,
		})
	}
}

// sendDue writes the batches that have waited long enough. ok is false if the
// watch must end.
//
// If batches are left, the caller must call sendDue again when due fires, which
// is when the oldest of them has waited long enough. It must also do so when
// lifted is closed, which means that the test has removed the fault that delays
// them. lifted is nil if no fault does. If no batches are left, both channels
// are nil.
func (o *outbox) sendDue(w *watchWriter) (due <-chan time.Time, lifted <-chan struct{}, ok bool) {
	// The delay is looked up each time, so that lifting a fault also releases the
	// events that are already waiting.
	delay, lifted := o.faults.EventDelay(o.request)
	delay = max(delay, o.minDelay)

	for len(o.batches) > 0 {
		batch := o.batches[0]
		if left := delay - time.Since(batch.readAt); left > 0 {
			return time.After(left), lifted, true
		}

		// Clear the slot, so that the array does not keep the events alive.
		o.batches[0] = outgoingBatch{}
		o.batches = o.batches[1:]
		if !w.writeEvents(batch.events) {
			return nil, nil, false
		}
		if batch.bookmark > 0 && !w.writeBookmark(batch.bookmark) {
			return nil, nil, false
		}
	}
	return nil, nil, true
}

type eventDelayKey struct{}

// WithEventDelay returns a context that delays the events of the watches that
// are requested with it. Unlike an injected EventDelay, it leaves other watches
// of the same resource alone; harktest.Check uses it to delay only the
// controller under test. A context does not cross the network, so this works
// only for requests that are passed to the Handler within the process.
func WithEventDelay(ctx context.Context, delay time.Duration) context.Context {
	return context.WithValue(ctx, eventDelayKey{}, delay)
}

// eventDelayOf returns the delay that WithEventDelay set, or 0.
func eventDelayOf(ctx context.Context) time.Duration {
	delay, _ := ctx.Value(eventDelayKey{}).(time.Duration)
	return delay
}
