package workqueue

import (
	"container/heap"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

// ErrShutDown is returned by GetContext when the queue is shut down and empty, and
// by Drain when ShutDown ended it early.
var ErrShutDown = errors.New("workqueue: the queue is shut down")

// Options of a queue. The zero value is ready to use.
type Options[T comparable] struct {
	// Backoff of AddRateLimited; the zero value is 10 ms, doubled up to 1000 s.
	Backoff Backoff
	// Lane returns the lane of an item, such as its namespace. Lanes take turns.
	// It is called without a lock. Nil, the default, means one lane.
	Lane func(item T) string
	// Times records when items are queued and handed out, for Snapshot, Stats and Attempt.Waited.
	// It is off by default, because reading the clock takes as long as the rest of
	// Add and Get.
	Times bool
}

// Queue hands out items that need work. Use New. All methods are safe for
// concurrent use. Only Get, GetContext, GetWithPriority, ShutDownWithDrain and
// Drain block.
type Queue[T comparable] struct {
	options Options[T]
	start   time.Time // instant 0, which is before any other

	mu sync.Mutex // guards the fields below, and all entries
	// An item that the queue knows has one entry. It is in processing from Get to Done, and
	// otherwise in others.
	processing, others map[T]*entry[T]
	// idle is the number of entries with entry.idle. It is at most maxIdle.
	idle int
	// queued has the entries that Get may hand out: those that are ready and not being processed.
	queued readyQueue[T]
	// delayed has the entries whose delivery is delayed, also those that are being processed.
	// It is empty once closed is set.
	delayed delayHeap[T]
	// arrivals counts the insertions into delayed.
	arrivals uint64
	// closed is set by the first shutdown, and stays set. No delivery is added after that.
	closed bool
	// shutdowns counts the calls of ShutDown. A Drain ends when the count changes.
	shutdowns int
	// stats has the counters and Retrying. statsLocked computes the other fields.
	stats   Stats
	ready   sync.Cond // signalled for each item that is queued
	drained sync.Cond // signalled when a Drain may have ended
	// timer calls onTimer at timerDue, which is not after the first delayed item is due.
	// timerDue is 0 while the timer is not set. timer is nil before the first delay.
	timer    *time.Timer
	timerDue instant
}

// instant is a time on the monotonic clock, since Queue.start. 0 means none.
type instant = time.Duration

// forever is the limit of delays. It prevents an overflow.
const forever = 100 * 365 * 24 * time.Hour

// entry is the state of one item.
type entry[T comparable] struct {
	item T
	// pending is the state of the next delivery. It is independent of processing.
	pending deliveryState
	// processing is set from Get to Done.
	processing bool
	// idle is set if the entry is kept only for its failures. Then it is neither pending nor
	// being processed, and it is counted in Queue.idle.
	idle bool
	// retrying is set if the entry is delayed and has failures. Then it is counted in
	// Stats.Retrying. Only updateRetryingCount changes it.
	retrying bool
	// index is the position in Queue.delayed. It is valid while pending is delayed.
	index int32
	// priority is that of the pending delivery, or of the last one. While the entry is in a
	// line, only readyQueue.setPriority changes it.
	priority int
	// at is when a delayed item is due, or when a ready one was queued.
	at instant
	// started is when the item was handed out, and waited how long it was queued before. Both
	// are valid while processing is set, and only with Options.Times.
	started, waited instant
	// failure is nil if the item has not failed since the last Forget.
	failure *failureState
	// arrival is Queue.arrivals when the item was delayed. It orders items that are due at the same time.
	arrival uint64

	// lane is the result of Options.Lane. It does not change.
	lane string
	// line is set exactly while the entry is in Queue.queued. Then both links are in use.
	line          *laneQueue[T]
	inLine, byAge link[entry[T]]
}

// deliveryState is the state of an item's next delivery. There is at most one.
type deliveryState uint8

const (
	none deliveryState = iota
	// ready: the item is in Queue.queued, or will be after Done.
	ready
	// delayed: the item is in Queue.delayed.
	delayed
)

// New returns a queue. It starts nothing.
func New[T comparable](o Options[T]) *Queue[T] {
	q := &Queue[T]{options: o, start: time.Now().Add(-1), processing: map[T]*entry[T]{}, others: map[T]*entry[T]{}}
	q.queued.lines = map[laneKey]*laneQueue[T]{}
	q.ready.L = &q.mu
	q.drained.L = &q.mu
	return q
}

// AddOptions are the options of AddWith. With the zero value AddWith is the same
// as Add.
type AddOptions struct {
	// After is the delay; 0 or less means now.
	After time.Duration
	// RateLimited counts a failure and delays the item by the backoff, as
	// AddRateLimited does. If After is positive and shorter, After is the delay.
	RateLimited bool
	// Replace postpones a pending delivery. Without it the earlier one counts.
	Replace bool
	// Priority of this delivery. Items of a higher priority are delivered first.
	// The highest priority of a pending delivery counts.
	Priority int

	// failures that happened before the queue was made. The item's count becomes
	// at least that.
	failures int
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
	lane := ""
	if q.options.Lane != nil {
		lane = q.options.Lane(item)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}
	q.promoteDue()
	e := q.ensureEntry(item, lane)
	defer q.updateRetryingCount(e)
	due := q.dueTime(e, &o)
	if e.pending == none {
		q.stats.Added++
		e.priority = o.Priority
	} else {
		if o.Priority > e.priority {
			q.queued.setPriority(e, o.Priority)
		}
		pending := instant(0)
		if e.pending == delayed {
			pending = e.at
		}
		if due == 0 || !o.Replace {
			due = min(due, pending)
		}
		if due == pending {
			return
		}
		q.cancelDelivery(e)
	}
	if due > 0 {
		q.enqueueDelayed(e, due)
	} else {
		q.enqueue(e, q.nowIfTimed())
	}
}

// dueTime returns when an item is to be queued: 0 means now.
func (q *Queue[T]) dueTime(e *entry[T], o *AddOptions) instant {
	if o.failures > e.failureCount() {
		e.failure = &failureState{count: o.failures}
	}
	due := instant(0)
	if o.After > 0 {
		due = q.now() + min(o.After, forever)
	}
	if o.RateLimited {
		q.stats.Retries++
		if retry := q.scheduleRetry(e); due == 0 || retry < due {
			due = retry
		}
	}
	return due
}

// Remove withdraws the pending delivery of an item, whether it is queued, delayed, or due
// after Done. It also clears the item's failures, as Forget does. For an item that is being
// processed, Done must still be called. Unknown items are ignored.
func (q *Queue[T]) Remove(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.findEntry(item)
	if e == nil {
		return
	}
	q.cancelDelivery(e)
	e.failure = nil
	if !e.processing {
		q.dropEntry(e)
	}
	if q.closed {
		q.drained.Broadcast()
	}
}

// cancelDelivery takes a pending delivery back.
func (q *Queue[T]) cancelDelivery(e *entry[T]) {
	if e.pending == delayed {
		heap.Remove(&q.delayed, int(e.index))
	}
	q.queued.remove(e)
	e.pending = none
	q.updateRetryingCount(e)
}

func (q *Queue[T]) enqueueDelayed(e *entry[T], due instant) {
	q.arrivals++
	e.pending = delayed
	e.at = due
	e.arrival = q.arrivals
	heap.Push(&q.delayed, e)
	q.setTimer()
}

// enqueue makes an entry ready. If the entry is being processed, Done queues it.
func (q *Queue[T]) enqueue(e *entry[T], since instant) {
	e.pending = ready
	e.at = since
	if !e.processing {
		q.queued.push(e)
		q.ready.Signal()
	}
}

// promoteDue queues the delayed items that are due.
func (q *Queue[T]) promoteDue() {
	if len(q.delayed) == 0 {
		return
	}
	now := q.now()
	for len(q.delayed) > 0 && q.delayed[0].at <= now {
		e := q.delayed[0]
		q.cancelDelivery(e)
		q.enqueue(e, e.at)
	}
}

func (q *Queue[T]) now() instant { return time.Since(q.start) }

// nowIfTimed returns the time if Options.Times is set, else 0.
func (q *Queue[T]) nowIfTimed() instant {
	if !q.options.Times {
		return 0
	}
	return q.now()
}

// setTimer makes the timer fire when the first delayed item is due, or earlier.
func (q *Queue[T]) setTimer() {
	if len(q.delayed) == 0 {
		return
	}
	firesInTime := q.timerDue != 0 && q.timerDue <= q.delayed[0].at
	if firesInTime {
		return
	}
	q.timerDue = q.delayed[0].at
	if q.timer == nil {
		q.timer = time.AfterFunc(q.timerDue-q.now(), q.onTimer)
	} else {
		q.timer.Reset(q.timerDue - q.now())
	}
}

func (q *Queue[T]) onTimer() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.timerDue = 0
	q.promoteDue()
	q.setTimer()
}

// Get blocks until it can hand out an item. shutdown is true once the queue is shut
// down and empty. The caller must call Done when the item is processed.
func (q *Queue[T]) Get() (item T, shutdown bool) {
	item, _, err := q.get(context.Background())
	return item, err != nil
}

// GetWithPriority is like Get, and also returns the priority of the delivery.
func (q *Queue[T]) GetWithPriority() (item T, priority int, shutdown bool) {
	item, priority, err := q.get(context.Background())
	return item, priority, err != nil
}

// GetContext is like Get, but returns the cause of ctx when ctx ends. It returns
// ErrShutDown once the queue is shut down and empty.
func (q *Queue[T]) GetContext(ctx context.Context) (T, error) {
	item, _, err := q.get(ctx)
	return item, err
}

func (q *Queue[T]) get(ctx context.Context) (item T, priority int, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.promoteDue()
	if q.getMustWait() {
		q.waitForItem(ctx)
	}
	if ctx.Err() != nil {
		q.ready.Signal() // another call must take the item that woke this one
		return item, 0, context.Cause(ctx)
	}
	if q.queued.len == 0 {
		return item, 0, ErrShutDown
	}
	e := q.queued.pop()
	e.pending = none
	e.processing = true
	e.started = q.nowIfTimed()
	e.waited = e.started - e.at
	delete(q.others, e.item)
	q.processing[e.item] = e
	q.stats.Delivered++
	return e.item, e.priority, nil
}

// getMustWait reports whether no item is queued, but one may still come.
func (q *Queue[T]) getMustWait() bool { return q.queued.len == 0 && !q.closed }

// waitForItem blocks until an item is queued, the queue is shut down, or ctx ends.
func (q *Queue[T]) waitForItem(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() { q.broadcast(&q.ready) })
	defer stop()
	for q.getMustWait() && ctx.Err() == nil {
		q.ready.Wait()
		q.promoteDue()
	}
}

func (q *Queue[T]) broadcast(c *sync.Cond) {
	q.mu.Lock()
	defer q.mu.Unlock()
	c.Broadcast()
}

// Done ends the processing of an item. It must be called once for each item that was
// handed out. For an item that is not being processed it only counts Stats.Misused.
func (q *Queue[T]) Done(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.promoteDue() // items that are due already go first
	e := q.processing[item]
	if e == nil {
		q.stats.Misused++
		return
	}
	delete(q.processing, item)
	e.processing = false
	if e.pending != none || e.failure != nil {
		q.others[item] = e
		q.releaseIfIdle(e)
	}
	if e.pending == ready {
		q.enqueue(e, q.nowIfTimed())
	}
	if q.closed {
		q.drained.Broadcast()
	}
}

// waited returns how long an item that is being processed was queued before; 0 without
// Options.Times.
func (q *Queue[T]) waited(item T) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if e := q.processing[item]; e != nil && q.options.Times {
		return e.waited
	}
	return 0
}

// Len returns the number of items that Get would hand out now.
func (q *Queue[T]) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.promoteDue()
	return q.queued.len
}

// ensureEntry returns the entry of an item, and makes it if necessary. The caller makes
// the entry pending.
func (q *Queue[T]) ensureEntry(item T, lane string) *entry[T] {
	e := q.findEntry(item)
	if e == nil {
		e = &entry[T]{item: item, lane: lane}
		q.others[item] = e
	} else if e.idle {
		e.idle = false
		q.idle--
	}
	return e
}

// findEntry returns the entry of an item, or nil.
func (q *Queue[T]) findEntry(item T) *entry[T] {
	if e := q.processing[item]; e != nil {
		return e
	}
	return q.others[item]
}

// maxIdle bounds the items that are kept for their failures only.
const maxIdle = 4096

// releaseIfIdle forgets an entry that is neither pending nor being processed. An item that has
// failed is kept, because AddRateLimited may be called after Done.
func (q *Queue[T]) releaseIfIdle(e *entry[T]) {
	inUse := e.pending != none || e.processing
	switch {
	case inUse, e.idle:
		return
	case e.failure == nil:
		q.dropEntry(e)
		return
	case q.idle == maxIdle:
		for _, other := range q.others {
			if other.idle {
				q.dropEntry(other)
			}
		}
	}
	e.idle = true
	q.idle++
}

func (q *Queue[T]) dropEntry(e *entry[T]) {
	if e.idle {
		q.idle--
	}
	delete(q.others, e.item)
}

// ShutDown refuses new items and drops the delayed ones. Get hands out the queued
// items, and then returns at once. ShutDown also ends each running Drain.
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

// ShutDownWithDrain shuts the queue down. It blocks until no item is queued or being
// processed, or until ShutDown is called.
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
	for q.queued.len+len(q.processing) > 0 {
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

// close refuses new items, drops the delayed ones and wakes all blocked calls.
func (q *Queue[T]) close() {
	q.promoteDue() // items that are due are not dropped
	q.closed = true
	for _, e := range q.delayed {
		e.pending = none
		q.updateRetryingCount(e)
		q.releaseIfIdle(e)
	}
	q.delayed = nil
	if q.timer != nil {
		q.timer.Stop()
	}
	q.ready.Broadcast()
	q.drained.Broadcast()
}

// unfinishedItems returns the items that are being processed, and then the queued ones.
func (q *Queue[T]) unfinishedItems() []T {
	items := slices.Collect(maps.Keys(q.processing))
	for e := range q.queued.all {
		items = append(items, e.item)
	}
	return items
}
