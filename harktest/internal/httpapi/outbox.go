package httpapi

import (
	"context"
	"time"

	"github.com/gocampus/hark/harktest/internal/fault"
	"github.com/gocampus/hark/harktest/internal/service"
)

// outbox delays the events of one watch, so that a test can make a client's
// cache stale. watchStream adds what it reads from the store, and sendDue
// passes it on in the same order once the delay is over. Without a delay, each
// call of sendDue empties the outbox.
type outbox struct {
	// The delay is the longest EventDelay of the faults that match the request,
	// but at least minDelay.
	faults   *fault.Set // may be nil
	request  fault.Request
	minDelay time.Duration // see WithEventDelay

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
// If batches are left, the caller must call again when due fires, or when
// lifted is closed because the delaying fault was removed. Otherwise both are
// nil.
func (o *outbox) sendDue(w *watchWriter) (due <-chan time.Time, lifted <-chan struct{}, ok bool) {
	// The delay is looked up each time, so that lifting a fault also releases the
	// events that are already waiting.
	var delay time.Duration
	if o.faults != nil {
		delay, lifted = o.faults.EventDelay(o.request)
	}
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
// use it, and of no others. It works only for requests within the process.
func WithEventDelay(ctx context.Context, delay time.Duration) context.Context {
	return context.WithValue(ctx, eventDelayKey{}, delay)
}

// eventDelayOf returns the delay that WithEventDelay set, or 0.
func eventDelayOf(ctx context.Context) time.Duration {
	delay, _ := ctx.Value(eventDelayKey{}).(time.Duration)
	return delay
}
