package workqueue

import (
	"context"
	"hash/maphash"
	"sync"
	"time"
)

// Queue hands out items that need work, each to one worker at a time.
//
// It keeps one entry for each item. Adding the item gives the entry a "pending
// delivery", or is merged into the one that it has. The entry then moves through
// these fields of the queue, of which the first two are optional:
//
//	Add → delayed → limited → queued → Get → processing → Done
//
// Create a Queue with New. All exported methods are safe for concurrent use.
// Only Get, GetContext, ShutDownWithDrain and Drain block.
type Queue[T comparable] struct {
	options Options[T]

	// start is instant 0. It lies just before the call of New, so that no real
	// instant is 0.
	start time.Time
	seed  maphash.Seed // for AddOptions.Spread

	mu sync.Mutex // guards the fields below, and all entries

	// timed is set by Options.timed or by a Pool, and stays set. Then each entry
	// has a history.
	timed bool

	// entries holds each item that is pending, being processed, resting, failed or
	// parked.
	entries map[T]*entry[T]

	// peak is the largest length of entries since that map was made.
	peak int

	// delayed holds the entries whose delivery is delayed, also those that are
	// being processed. It is empty once closed is set.
	delayed delayHeap[T]

	// arrivals counts the insertions into delayed.
	arrivals uint64

	// limited holds the retries that are due, and wait for Options.RetryLimit. It
	// is empty once closed is set.
	limited readyQueue[T]

	// token is the state of the request to Options.RetryLimit.
	token token

	// queued holds the entries that Get may hand out.
	queued readyQueue[T]

	// processing holds the entries from Get to Done, the oldest first.
	processing list[entry[T]]

	// resting and failed hold the entries that are neither pending, nor being
	// processed, nor parked, the oldest first. Those in resting are kept for
	// Pace.Rest. Those in failed have a failure, and are at most maxFailed.
	resting, failed list[entry[T]]

	// closed is set by the first shutdown, and stays set. No delivery is added
	// after that.
	closed bool

	// shutdowns counts the calls of ShutDown. A Drain ends when the count changes.
	shutdowns int

	// stats holds the counters, Failing, Parked and Waiting. statsLocked computes
	// the other fields.
	stats Stats

	ready   sync.Cond // signalled for each item that is queued
	drained sync.Cond // signalled when a Drain may have ended

	// timer calls onTimer at timerDue, which is not after nextTimerDue. timerDue
	// is 0 while the timer is not set. timer is nil before it is first needed.
	timer    *time.Timer
	timerDue instant
}

// New returns a queue. It starts nothing. It panics if Options.RetryLimit has a
// burst of 0.
func New[T comparable](o Options[T]) *Queue[T] {
	o = o.normalize()
	q := &Queue[T]{
		options: o,
		start:   time.Now().Add(-1),
		seed:    maphash.MakeSeed(),
		timed:   o.timed,
		entries: map[T]*entry[T]{},
	}

	q.queued.fair = o.Fair
	q.limited.fair = o.Fair
	q.ready.L = &q.mu
	q.drained.L = &q.mu
	return q
}

// keepTimes makes the queue record times from now on, as a Pool requires. The
// items that are already queued count as queued now.
func (q *Queue[T]) keepTimes() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.timed {
		return
	}

	q.timed = true
	for _, e := range q.entries {
		e.history = &history[T]{}
		if e.next.state == queued {
			e.next.at = q.now()
		}
	}
}

// Add queues an item. An item that is being processed is queued after Done. After
// ShutDown nothing is added.
func (q *Queue[T]) Add(item T) { q.AddWith(item, AddOptions{}) }

// AddAfter queues an item after a delay, or earlier if it is added earlier.
func (q *Queue[T]) AddAfter(item T, delay time.Duration) {
	q.AddWith(item, AddOptions{After: delay})
}

// AddRateLimited counts a failure of an item and queues it after the pause that
// Options.Backoff gives for the count. Further calls during that pause are not
// counted, and queue the item at the end of the same pause. Forget ends the count.
func (q *Queue[T]) AddRateLimited(item T) { q.AddWith(item, AddOptions{RateLimited: true}) }

// AddWith queues an item as the options say.
func (q *Queue[T]) AddWith(item T, o AddOptions) {
	// Options.Lane is the user's code, so it must run outside the lock.
	laneName := q.laneOf(item)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}

	now := q.advance()
	e := q.entries[item]
	if e == nil {
		e = q.newEntry(item, laneName)
	}

	if q.options.Fair {
		if o.Lane != "" {
			e.history.laneName = o.Lane
		}
		// The request for an own change carries no batch, so set that here.
		if o.Author.mayWake() && o.Batch != "" {
			q.chooseBatch(e, o.Batch)
		}
	}

	if o.Author != Other {
		q.addOwnChange(e, o.Author, now)
		return
	}
	q.request(e, q.prepareRequest(e, &o), now)
}

// laneOf returns the lane of an item. The caller must not hold mu.
func (q *Queue[T]) laneOf(item T) string {
	if q.options.Lane == nil {
		return ""
	}
	return q.options.Lane(item)
}

// Remove takes an item out of the queue, whether it is ready, delayed, or to be
// queued again after Done. It also clears the item's failures, as Forget does.
// For an item that is being processed, Done must still be called. Unknown items
// are ignored.
func (q *Queue[T]) Remove(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()

	e := q.entries[item]
	if e == nil {
		return
	}

	q.dropDelivery(e)
	q.setFailure(e, nil)
	if !e.processing {
		q.dropEntry(e)
	}

	// A Drain may have been waiting for this item.
	if q.closed {
		q.drained.Broadcast()
	}
}

// Get blocks until it can hand out an item. shutdown is true once the queue is shut
// down and empty. The caller must call Done when the item is processed.
func (q *Queue[T]) Get() (item T, shutdown bool) {
	item, err := q.GetContext(context.Background())
	return item, err != nil
}

// GetContext is like Get, but returns the cause of ctx when ctx ends. It returns
// ErrShutDown once the queue is shut down and empty.
func (q *Queue[T]) GetContext(ctx context.Context) (item T, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	now := q.advance()
	if q.getMustWait() {
		now = q.waitForItem(ctx)
	}
	if ctx.Err() != nil {
		// This call may have been woken for an item that it will not take, so it
		// passes the signal on.
		q.ready.Signal()
		return item, context.Cause(ctx)
	}
	if q.queued.len() == 0 {
		return item, ErrShutDown
	}

	e := q.queued.pop(now)
	e.recordStart(now)
	q.clearDelivery(e)
	e.processing = true
	q.processing.push(&e.link, e)
	q.stats.Delivered++
	return e.item, nil
}

// getMustWait reports whether no item is queued, but one may still come.
func (q *Queue[T]) getMustWait() bool { return q.queued.len() == 0 && !q.closed }

// waitForItem blocks until an item is queued, the queue is shut down, or ctx
// ends. Like advance, it returns the current time, or 0 if it did not read the
// clock.
func (q *Queue[T]) waitForItem(ctx context.Context) (now instant) {
	stop := context.AfterFunc(ctx, func() { q.broadcast(&q.ready) })
	defer stop()
	for q.getMustWait() && ctx.Err() == nil {
		q.ready.Wait()
		now = q.advance()
	}
	return now
}

// broadcast wakes all that wait for c. It takes the lock, so that a caller which
// has checked its context but is not waiting yet cannot miss the signal.
func (q *Queue[T]) broadcast(c *sync.Cond) {
	q.mu.Lock()
	defer q.mu.Unlock()
	c.Broadcast()
}

// Done ends the processing of an item. It must be called once for each item that
// was handed out. For an item that is not being processed it only counts
// Stats.Misused.
func (q *Queue[T]) Done(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()

	// Delayed items that are already due go ahead of this one, if it is queued
	// again.
	now := q.advance()
	e := q.entries[item]
	if e == nil || !e.processing {
		q.stats.Misused++
		return
	}

	if h := e.history; h != nil {
		q.queued.settle(h, now-h.started, now)
		h.recordEnd(now)
	}

	// Only now is it known whether the run has failed, which decides what its
	// own changes lead to.
	if e.ownAuthor != Other {
		q.requestOwnChange(e, e.ownAuthor, now)
	}

	e.processing = false
	e.link.remove()
	switch e.next.state {
	case afterDone:
		q.makeDue(e, now)
	case none:
		q.retire(e)
	}

	// A Drain may have been waiting for this item.
	if q.closed {
		q.drained.Broadcast()
	}
}

// Len returns the number of items that Get would hand out now.
func (q *Queue[T]) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.advance()
	return q.queued.len()
}
