package httpapi

import (
	"context"
	"time"

	"github.com/gocampus/hark/harktest/internal/fault"
	"github.com/gocampus/hark/harktest/internal/service"
)

// outbox holds the events that a watch has read from the store but not yet
// sent. It is empty between two polls unless events are delayed, and then holds
// those that arrived during the delay.
type outbox struct {
	faults   *fault.Set // may be nil
	request  fault.Request
	minDelay time.Duration   // see WithEventDelay
	batches  []outgoingBatch // the oldest first
}

// outgoingBatch has the events of one poll, and the bookmark that follows them.
type outgoingBatch struct {
	read     time.Time
	events   []service.Event
	bookmark uint64 // 0 for none
}

// add queues the result of a poll, unless there is nothing to send.
func (o *outbox) add(events []service.Event, bookmark uint64) {
	if len(events) > 0 || bookmark > 0 {
		o.batches = append(o.batches, outgoingBatch{
			read:     time.Now(),
			events:   events,
			bookmark: bookmark,
		})
	}
}

// sendDue writes the batches that have waited long enough. ok is false when the
// watch is over. If batches are left, due or lifted fires when the next one may
// be due. Otherwise both are nil.
func (o *outbox) sendDue(s *watchWriter) (due <-chan time.Time, lifted <-chan struct{}, ok bool) {
	// The delay is looked up each time, so that lifting a fault also releases the
	// events that are already waiting.
	var delay time.Duration
	if o.faults != nil {
		delay, lifted = o.faults.EventDelay(o.request)
	}
	delay = max(delay, o.minDelay)

	for len(o.batches) > 0 {
		batch := o.batches[0]
		if left := delay - time.Since(batch.read); left > 0 {
			return time.After(left), lifted, true
		}

		// Clear the slot, so that the array does not keep the events alive.
		o.batches[0] = outgoingBatch{}
		o.batches = o.batches[1:]
		if !s.writeEvents(batch.events) {
			return nil, nil, false
		}
		if batch.bookmark > 0 && !s.writeBookmark(batch.bookmark) {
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

func eventDelayOf(ctx context.Context) time.Duration {
	delay, _ := ctx.Value(eventDelayKey{}).(time.Duration)
	return delay
}
