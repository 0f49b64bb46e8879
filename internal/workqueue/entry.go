package workqueue

import (
	"maps"
	"time"
)

// instant is a time on the monotonic clock, measured from Queue.start. The zero
// value means that there is no such time.
type instant = time.Duration

// forever is the longest delay. Longer ones are cut to it, so that adding them
// to an instant cannot overflow.
const forever = 50 * 365 * 24 * time.Hour

// entry is all that a Queue remembers about one item. Queue.mu guards it.
//
// An entry is created when its item is first added. When the item is neither
// pending nor being processed any more, retire decides whether to keep it.
type entry[T comparable] struct {
	item T

	// next is the pending delivery. An item can have one while it is being
	// processed.
	next delivery

	// processing is set from Get to Done. Then the entry is in Queue.processing.
	processing bool

	// ownAuthor is the Author of the changes that the item has made itself since
	// the last Get, or Other if there were none. Of several authors it keeps the
	// one that runs the item soonest. While the item is being processed, such
	// changes are only noted here, and Done acts on them.
	ownAuthor Author

	// previousOwnAuthor is what ownAuthor was at the last Get.
	previousOwnAuthor Author

	// isWaiting is set from a run with the outcome Waiting until its delivery is
	// handed out or dropped. Only Queue.setWaiting changes it.
	isWaiting bool

	// index is the position in Queue.delayed. It is valid while next.state is
	// delayed.
	index int32

	// link is the entry's place in a readyQueue's byAge, or in Queue.processing,
	// resting or failed.
	link link[entry[T]]

	// failure is nil if the item has not failed since the last Forget. Only
	// Queue.setFailure changes it.
	failure *failure[T]

	// history is nil while the queue keeps no times.
	history *history[T]
}

// delivery is the next time that Get will return an item. It merges all requests
// since the last time.
type delivery struct {
	state deliveryState
	class Class

	// wantedNow is set if a request had no delay. Only Debounce or Pace can then
	// delay the delivery.
	wantedNow bool

	// isRetry is set if a request was a retry.
	isRetry bool

	// cause is the highest cause among the merged requests.
	cause cause

	// at is when a delayed item is due, or when a due one became so.
	at instant

	// latest is the time beyond which Debounce does not postpone the delivery.
	// It is valid while state is delayed.
	latest instant

	// arrival is Queue.arrivals when the item was delayed. It orders items that
	// are due at the same time.
	arrival uint64
}

// cause says what asked for a delivery. When requests merge, the highest wins.
type cause uint8

const (
	noChange    cause = iota // a delay, or routine work
	ownChange                // a change whose Author is not Other
	otherChange              // any other change
)

// deliveryState says where a pending delivery waits.
type deliveryState uint8

const (
	// There is no pending delivery.
	none deliveryState = iota
	// The entry is in Queue.delayed.
	delayed
	// The delivery is due, but the item is still being processed.
	afterDone
	// The entry is a retry that waits for a token in Queue.limited.
	limited
	// The entry is in Queue.queued, so Get may hand it out.
	queued
)

// history holds what Options.Fair, Options.Pace and snapshots need to know about
// an item.
type history[T comparable] struct {
	// laneName is the result of Options.Lane, or the last AddOptions.Lane.
	laneName string

	// batch is the AddOptions.Batch of the pending delivery, or "".
	batch string

	// lane is set while the entry is in a lane of a fair readyQueue, and from
	// Get to Done. inLane is its place.
	lane   *lane[T]
	inLane link[entry[T]]

	// charged is the worker time that Get has charged to lane in advance.
	charged time.Duration

	// leadResets is readyQueue.leadResets at that time.
	leadResets uint64

	// started is when the item was last handed out. waited is how long it had
	// been queued by then, and class is the class of that delivery.
	started instant
	waited  time.Duration
	class   Class

	// ended is when Done was last called. changed is when a change was last
	// added, or when its run has ended.
	ended, changed instant

	// runsChange is set from Get to Done if a change has asked for the run, and
	// not only a retry or a delay.
	runsChange bool

	// cause is what has asked for the current run, or else for the last one.
	cause cause

	// wokeDuringRest is set if an own change has requested the pending delivery
	// within Pace.Rest after the last run.
	wokeDuringRest bool

	// loopRuns counts the runs in a row, including the current one, that only such
	// changes have requested. loopSince is the start of the first.
	loopRuns  int
	loopSince instant
}

// recordStart saves what a run needs to know about its delivery, before Get
// clears that.
func (e *entry[T]) recordStart(now instant) {
	e.previousOwnAuthor = e.ownAuthor

	h := e.history
	if h == nil {
		return
	}
	h.started = now
	h.waited = now - e.next.at
	h.class = e.next.class
	h.runsChange = e.next.wantedNow && e.next.class != Routine
	h.cause = e.next.cause
	e.countRun(now)
}

// recordEnd records a call of Done.
func (h *history[T]) recordEnd(now instant) {
	h.ended = now
	h.changed = h.followUpStart(now)
	h.runsChange = false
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

// dropEntry forgets an entry that is neither pending nor being processed.
func (q *Queue[T]) dropEntry(e *entry[T]) {
	q.setFailure(e, nil)
	e.link.remove()
	delete(q.entries, e.item)
	if q.peak >= shrinkFrom && len(q.entries) <= q.peak/shrinkRatio {
		q.shrinkEntries()
	}
}

// The map of entries is replaced if it once held at least shrinkFrom entries,
// and their number has since fallen by a factor of shrinkRatio.
const (
	shrinkFrom  = 4096
	shrinkRatio = 16
)

// shrinkEntries moves the entries to a new map, because a Go map never becomes
// smaller. Otherwise the queue would keep the room for a controller's first
// list, which has all keys.
func (q *Queue[T]) shrinkEntries() {
	smaller := make(map[T]*entry[T], len(q.entries))
	maps.Copy(smaller, q.entries)
	q.entries = smaller
	q.peak = len(smaller)
}
