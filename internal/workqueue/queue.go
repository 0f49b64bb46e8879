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
// delivery", which is the promise that Get will return the item once more. If
// the entry has one already, the new request is merged into it. The entry then
// moves through these fields of the queue, and may skip the first two:
//
//	Add → delayed → limited → queued → Get → processing → Done
//
// Create a Queue with New. All exported methods are safe for concurrent use.
// Only Get, GetContext, ShutDownWithDrain and Drain block.
type Queue[T comparable] struct {
	options Options[T]

	// start is the time from which each instant is measured. It lies 1 ns
	// before the call of New, because the instant 0 means "none", and must not
	// occur even if the clock has not moved since New.
	start time.Time
	seed  maphash.Seed // for AddOptions.Spread

	mu sync.Mutex // guards the fields below, and all entries

	// timed is set if the queue records times, in which case each entry has a
	// history. New copies it from Options.timed, and NewPool sets it through
	// keepTimes. It is never cleared.
	timed bool

	// entries holds each item that the queue remembers: those that are pending
	// or being processed, those in the lists resting and failed, and those that
	// a Pool has parked, which means that it no longer retries them.
	entries entrySet[T]

	// spare is the entry that was dropped last, or nil. newEntry reuses it, so items
	// that come one by one cause no garbage. It has a history if timed is set.
	spare *entry[T]

	// noDetails is shared by the entries that need no details. It is always zero.
	noDetails details[T]

	// delayed holds the entries whose delivery is delayed, also those that are
	// being processed. It is empty once closed is set.
	delayed delayHeap[T]

	// sequence is the highest details.sequence so far.
	sequence uint64

	// limited holds the retries that are due, and wait for Options.RetryLimit. It
	// is empty once closed is set.
	limited readyQueue[T]

	// token is the state of the request to Options.RetryLimit.
	token token

	// queued holds the entries that Get may hand out.
	queued readyQueue[T]

	// processing holds the entries from Get to Done, the oldest first.
	processing list[T]

	// resting holds the idle entries without a failure, the oldest first. Each is
	// kept until Pace.Rest has passed since its last run, so that the Pace can
	// recognize an item that keeps waking itself. It is empty without a Pace.
	resting list[T]

	// failed holds the idle entries that have a failure but are not parked, the
	// oldest first. They are kept for their backoff, up to maxFailed of them.
	failed list[T]

	// closed is set by the first shutdown, and stays set. No delivery is added
	// after that.
	closed bool

	// shutdowns counts the calls of ShutDown. A Drain ends when the count changes.
	shutdowns int

	// stats holds those fields of Stats that are updated as things happen: the
	// four counters, and Failing, Parked and Waiting. statsLocked computes the
	// others on demand.
	stats Stats

	ready   sync.Cond // signalled for each item that is queued
	drained sync.Cond // signalled when a Drain may have ended

	// timer calls onTimer at timerDue, which is not after nextTimerDue. timerDue
	// is 0 while the timer is not set. timer is nil before it is first needed.
	timer    *time.Timer
	timerDue instant
}

// New returns an empty queue, and starts no goroutine. It panics if
// Options.RetryLimit has a finite rate and a burst of 0, because that would
// never allow a retry.
func New[T comparable](o Options[T]) *Queue[T] {
	o = o.normalize()
	q := &Queue[T]{
		options: o,
		start:   time.Now().Add(-1),
		seed:    maphash.MakeSeed(),
		timed:   o.timed,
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
	q.spare = nil
	for e := range q.entries.all {
		q.ensureDetails(e)
		e.history = &history[T]{run: new(run)} // the item may be running
		if e.next.state == queued {
			e.due = q.now()
		}
	}
}

// Add queues an item, after Options.Debounce if that is set. An item that is
// being processed is queued after Done. After ShutDown nothing is added.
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
	e := q.entries.get(item)
	if e == nil {
		e = q.newEntry(item, laneName)
	}

	if q.options.Fair {
		if o.Lane != "" {
			e.history.laneName = o.Lane
		}
		// mergeRequest sets the batch only for another writer's change. So set
		// it here for a change of the item's own that may lead to a run.
		if o.Author.mayWake() && o.Batch != "" {
			q.chooseBatch(e, o.Batch)
		}
	}

	// A change that the item has made itself must not always end its backoff,
	// so it follows the rules in own.go.
	if o.Author != Other {
		q.addOwnChange(e, o.Author, now)
		return
	}
	q.mergeRequest(e, q.prepareRequest(e, &o), now)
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

	e := q.entries.get(item)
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

	// recordStart reads the delivery, so it must come before clearDelivery.
	e := q.queued.pop(now)
	e.recordStart(now)
	q.clearDelivery(e)
	e.processing = true
	q.processing.push(e)
	q.stats.Delivered++
	return e.item, nil
}

// getMustWait reports whether no item is queued, but one may still come.
func (q *Queue[T]) getMustWait() bool { return q.queued.len() == 0 && !q.closed }

// waitForItem blocks until an item is queued, the queue is shut down, or ctx
// ends. Like advance, it returns the current time, or 0 if it did not read the
// clock.
func (q *Queue[T]) waitForItem(ctx context.Context) (now instant) {
	// AfterFunc allocates even for a context that cannot end, such as that of Get.
	if ctx.Done() != nil {
		stop := context.AfterFunc(ctx, func() { q.broadcast(&q.ready) })
		defer stop()
	}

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
	e := q.entries.get(item)
	if e == nil || !e.processing {
		q.stats.Misused++
		return
	}

	// Charge the item's lane for the time that the run has taken: see order.go.
	if h := e.history; h != nil {
		q.queued.settle(h, now-h.run.started, now)
		h.recordEnd(now)
	}

	// addOwnChange has only noted the changes that the run itself has made.
	// Whether they run the item again depends on whether the run has failed,
	// which is known only now.
	if e.ownAuthor != Other {
		q.requestOwnChange(e, e.ownAuthor, now)
	}

	e.processing = false
	e.link.remove()

	// Act on the requests that were made during the run. A delivery that is still
	// delayed stays in the heap.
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

// Due is like Len, but also counts the items that only wait for the Done of their
// current run.
func (q *Queue[T]) Due() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.advance()

	due := q.queued.len()
	for e := range q.processing.all {
		if e.next.state == afterDone {
			due++
		}
	}
	return due
}
