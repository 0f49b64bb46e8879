package workqueue

import (
	"context"
	"errors"
)

// This file stops a Queue. ShutDown and Drain both close it: it accepts no more
// items, but still hands out those that are ready. Drain then waits until the
// workers have finished them.

// ErrShutDown is returned by GetContext when the queue is shut down and empty, and
// by Drain when ShutDown ended it early.
var ErrShutDown = errors.New("workqueue: the queue is shut down")

// ShutDown refuses new items. It drops the items that were added with a delay
// and are not due yet, and the retries that wait for Options.RetryLimit. Get
// hands out the remaining items, and then reports the shutdown. ShutDown also
// ends each running Drain.
func (q *Queue[T]) ShutDown() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.shutdowns++
	q.close()
}

// ShuttingDown reports whether ShutDown, ShutDownWithDrain or Drain was called.
func (q *Queue[T]) ShuttingDown() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed
}

// ShutDownWithDrain shuts the queue down. It blocks until no item is queued or
// being processed, or until ShutDown is called.
func (q *Queue[T]) ShutDownWithDrain() {
	_, _ = q.Drain(context.Background()) // only ShutDown ends it early
}

// Drain is like ShutDownWithDrain, but also returns when ctx ends. It then returns
// the items that are not done, and the cause of ctx. If ShutDown ended it, the
// error is ErrShutDown. The items stay in the queue.
func (q *Queue[T]) Drain(ctx context.Context) (left []T, err error) {
	stop := context.AfterFunc(ctx, func() { q.broadcast(&q.drained) })
	defer stop()

	q.mu.Lock()
	defer q.mu.Unlock()

	q.close()

	// Only a ShutDown that comes during the wait ends it, and not an earlier one.
	shutdowns := q.shutdowns
	for q.queued.len()+q.processing.len > 0 {
		if q.shutdowns != shutdowns {
			return q.unfinishedItems(), ErrShutDown
		}
		if ctx.Err() != nil {
			return q.unfinishedItems(), context.Cause(ctx)
		}
		q.drained.Wait()
	}
	return nil, nil
}

// close refuses new items, ends all delays and wakes all blocked calls. The
// caller holds mu.
func (q *Queue[T]) close() {
	// Queue the items that are already due, so that they are not dropped below.
	now := q.advance()
	q.closed = true

	// An item that only Debounce or Pace holds back was added without a delay,
	// so it is still handed out. The other delayed items are dropped.
	for q.delayed.Len() > 0 {
		e := q.delayed.first()
		if e.next.wantedNow {
			q.withdraw(e)
			q.makeDue(e, now)
		} else {
			q.cancelDelivery(e)
		}
	}

	// The timer is stopped below, so these retries would never get their
	// tokens.
	for e := range q.limited.byAge.all {
		q.cancelDelivery(e)
	}

	// These entries were kept only so that the Pace could count their next
	// change, and no change can be added any more.
	for e := range q.resting.all {
		q.dropEntry(e)
	}

	if q.timer != nil {
		q.timer.Stop()
	}
	q.ready.Broadcast()
	q.drained.Broadcast()
}

// cancelDelivery drops the pending delivery of an entry, and retires the entry
// if that leaves it idle. Unlike Remove, it keeps the item's failures.
func (q *Queue[T]) cancelDelivery(e *entry[T]) {
	q.dropDelivery(e)
	if !e.processing {
		q.retire(e)
	}
}

// unfinishedItems returns the items that are being processed, and then the
// queued ones.
func (q *Queue[T]) unfinishedItems() []T {
	var items []T
	for e := range q.processing.all {
		items = append(items, e.item)
	}
	for e := range q.queued.byAge.all {
		items = append(items, e.item)
	}
	return items
}
