package workqueue

import (
	"container/heap"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"
)

// ErrShutDown is returned by GetContext when the queue is shut down and empty, and
// by Drain when ShutDown ended it early.
var ErrShutDown = errors.New("workqueue: the queue is shut down")

// Queue hands out items that need work. Use New. All methods are safe for
// concurrent use. Only Get, GetContext, ShutDownWithDrain and Drain block.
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

	// entries has each item that is pending, being processed, resting, failed or
	// parked.
	entries map[T]*entry[T]

	// peak is the largest length of entries since that map was made.
	peak int

	// delayed has the entries whose delivery is delayed, also those that are
	// being processed. It is empty once closed is set.
	delayed delayHeap[T]

	// arrivals counts the insertions into delayed.
	arrivals uint64

	// limited has the retries that are due, and wait for Options.RetryLimit. It
	// is empty once closed is set.
	limited readyQueue[T]

	// token is the state of the request to Options.RetryLimit.
	token token

	// queued has the entries that Get may hand out.
	queued readyQueue[T]

	// processing has the entries from Get to Done, the oldest first.
	processing list[entry[T]]

	// resting and failed have the entries that are neither pending, nor being
	// processed, nor parked, the oldest first. Those in resting are kept for
	// Pace.Rest. Those in failed have a failure, and are at most maxFailed.
	resting, failed list[entry[T]]

	// closed is set by the first shutdown, and stays set. No delivery is added
	// after that.
	closed bool

	// shutdowns counts the calls of ShutDown. A Drain ends when the count changes.
	shutdowns int

	// stats has the counters, Failing, Parked and Waiting. statsLocked computes
	// the other fields.
	stats   Stats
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

	if o.Lane != "" && q.options.Fair {
		e.history.laneName = o.Lane
	}
	if o.Author.mayWake() && o.Batch != "" && q.options.Fair {
		q.chooseBatch(e, o.Batch)
	}

	if o.Author != Other {
		q.addOwnChange(e, o.Author, now)
		return
	}
	q.request(e, q.newRequest(e, &o), now)
}

// laneOf returns the lane of an item. The caller must not hold mu.
func (q *Queue[T]) laneOf(item T) string {
	if q.options.Lane == nil {
		return ""
	}
	return q.options.Lane(item)
}

// newEntry adds an entry. The caller makes it pending.
func (q *Queue[T]) newEntry(item T, laneName string) *entry[T] {
	e := &entry[T]{item: item}
	if q.timed {
		e.history = &history[T]{laneName: laneName}
	}
	q.entries[item] = e
	q.peak = max(q.peak, len(q.entries))
	return e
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

// withdraw takes an entry out of the heap or queue in which its delivery waits.
// The rest of the delivery is kept, so that the caller can place it elsewhere.
func (q *Queue[T]) withdraw(e *entry[T]) {
	switch e.next.state {
	case delayed:
		heap.Remove(&q.delayed, int(e.index))
	case limited:
		q.limited.remove(e)
	case queued:
		q.queued.remove(e)
	}
	e.next.state = none
}

// dropDelivery forgets all requests for an entry.
func (q *Queue[T]) dropDelivery(e *entry[T]) {
	q.withdraw(e)
	q.clearDelivery(e)
}

// clearDelivery resets all that belongs to the pending delivery of an entry.
func (q *Queue[T]) clearDelivery(e *entry[T]) {
	e.next = delivery{}
	e.ownChange = Other
	q.setWaiting(e, false)
	if h := e.history; h != nil {
		h.nextIsQuick = false
		h.batch = ""
	}
}

// setWaiting sets entry.isWaiting, and keeps Stats.Waiting up to date.
func (q *Queue[T]) setWaiting(e *entry[T], isWaiting bool) {
	if e.isWaiting {
		q.stats.Waiting--
	}
	e.isWaiting = isWaiting
	if isWaiting {
		q.stats.Waiting++
	}
}

// dropEntry forgets an entry that is neither pending nor being processed.
func (q *Queue[T]) dropEntry(e *entry[T]) {
	q.setFailure(e, nil)
	e.link.remove()
	delete(q.entries, e.item)
	if q.peak >= shrinkFrom && len(q.entries) <= q.peak/16 {
		q.shrinkEntries()
	}
}

// shrinkFrom is the length from which a map of entries is worth replacing.
const shrinkFrom = 4096

// shrinkEntries moves the entries to a new map, because a Go map never becomes
// smaller. Otherwise the queue would keep the room for a controller's first
// list, which has all keys.
func (q *Queue[T]) shrinkEntries() {
	smaller := make(map[T]*entry[T], len(q.entries))
	maps.Copy(smaller, q.entries)
	q.entries = smaller
	q.peak = len(smaller)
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

	// Keep what the run needs to know about its delivery, which is cleared below.
	e := q.queued.pop(now)
	if h := e.history; h != nil {
		h.started = now
		h.waited = now - e.next.at
		h.class = e.next.class
		h.runsChange = e.next.wantedNow && e.next.class != Routine
		h.cause = e.next.cause
		e.countRun(now)
	}

	e.previousOwnChange = e.ownChange
	q.clearDelivery(e)
	e.processing = true
	q.processing.push(&e.link, e)
	q.stats.Delivered++
	return e.item, nil
}

// getMustWait reports whether no item is queued, but one may still come.
func (q *Queue[T]) getMustWait() bool { return q.queued.len() == 0 && !q.closed }

// waitForItem blocks until an item is queued, the queue is shut down, or ctx
// ends. It returns what advance does.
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
		h.ended = now
		h.changed = h.followUpStart(now)
		h.runsChange = false
	}

	// Only now is it known whether the run has failed, which decides what its
	// own changes lead to.
	if e.ownChange != Other {
		q.requestOwnChange(e, e.ownChange, now)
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

// maxFailed bounds the items that are kept for their failures only.
const maxFailed = 4096

// retire handles an entry that is no longer pending or being processed. An item
// that has failed is kept, because AddRateLimited may be called after Done.
func (q *Queue[T]) retire(e *entry[T]) {
	switch {
	case e.isParked():
		// The entry is in no list, so that no limit drops it.
	case e.failure != nil:
		q.failed.push(&e.link, e)
		if q.failed.len > maxFailed {
			q.dropEntry(q.failed.first.value)
		}
	case q.options.Pace.Burst > 0 && !q.closed:
		// The event of the item's own write may still come, and the Pace needs
		// the history to count it.
		q.resting.push(&e.link, e)
		q.setTimer()
	default:
		q.dropEntry(e)
	}
}

// Len returns the number of items that Get would hand out now.
func (q *Queue[T]) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.advance()
	return q.queued.len()
}

// ShutDown refuses new items, and drops those that were added with a delay. Get
// hands out the others, and then returns at once. ShutDown also ends each
// running Drain.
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

// close refuses new items, ends all delays and wakes all blocked calls.
func (q *Queue[T]) close() {
	// Queue the items that are already due, so that they are not dropped below.
	now := q.advance()
	q.closed = true

	// An item that only Debounce or Pace holds back was added without a delay,
	// so it is still handed out. The other delayed items are dropped.
	for len(q.delayed) > 0 {
		e := q.delayed[0]
		if e.next.wantedNow {
			q.withdraw(e)
			q.makeDue(e, now)
		} else {
			q.cancel(e)
		}
	}
	for e := range q.limited.byAge.all {
		q.cancel(e)
	}
	for e := range q.resting.all {
		q.dropEntry(e)
	}

	if q.timer != nil {
		q.timer.Stop()
	}
	q.ready.Broadcast()
	q.drained.Broadcast()
}

// cancel drops the delivery of an entry, and keeps its failure.
func (q *Queue[T]) cancel(e *entry[T]) {
	q.dropDelivery(e)
	if !e.processing {
		q.retire(e)
	}
}

// unfinishedItems returns the items that are being processed, and then the
// queued ones.
func (q *Queue[T]) unfinishedItems() []T {
	var items []T
	for _, e := range slices.AppendSeq(slices.Collect(q.processing.all), q.queued.byAge.all) {
		items = append(items, e.item)
	}
	return items
}
