package workqueue

import (
	"container/heap"
	"hash/maphash"
	"math/rand/v2"
	"time"
)

// This file decides when an item is due. order.go decides which due item is
// next. The steps in parentheses may be skipped:
//
//	mergeRequest → (delayed) → makeDue → (limited) → queued
//
// All requests for an item are merged into one "delivery", which is the next
// time that Get returns the item. For example, with a Debounce of 1 s:
//
//	time    request          due at   at the latest
//	0 s     AddAfter(30 s)   30 s     30 s
//	2 s     Add              3 s      12 s
//	2.5 s   Add              3.5 s    12 s
//
// The queue's methods in this file need Queue.mu.

const (
	// maxDebounces is the longest delay of a change, in multiples of
	// Options.Debounce.
	maxDebounces = 10

	// followUpWindow is how long after the run for a change the retries and
	// requeues of the item keep the class Change. Later ones get the class
	// Routine. Otherwise an item that polls would stay ahead of routine work
	// for ever, only because it has changed once.
	followUpWindow = 10 * time.Second

	// maxJitter is the most that Options.Jitter adds to a pause.
	maxJitter = time.Minute
)

// request is one demand to hand an item out. It comes from a call of AddWith,
// or from the result of a Pool's run.
type request struct {
	class    Class
	priority *int // AddOptions.Priority

	// due is when the item is to be queued; 0 means now.
	due instant

	// isRetry is set if the request follows a failure.
	isRetry bool

	// replace and batch are AddOptions.Replace and AddOptions.Batch.
	replace bool
	batch   string

	// isOwn is set for a change that the item has made itself.
	isOwn bool

	// restEnd is set only for an own change of an item that the Pace slows
	// down. It is the time until which the item is held back, although due is
	// 0.
	restEnd instant
}

// cause returns the kind of change, if any, that the request stands for.
func (r *request) cause() cause {
	switch {
	case r.isOwn:
		return ownChange
	case r.isImmediateChange():
		return otherChange
	}
	return noChange
}

// isImmediateChange reports whether r has no delay and is not routine work. The
// queue takes such a request to mean that the item's object has changed.
func (r *request) isImmediateChange() bool { return r.due == 0 && r.class != Routine }

// prepareRequest returns the request for a call of AddWith. For a retry it also
// counts the failure, which determines the delay.
func (q *Queue[T]) prepareRequest(e *entry[T], o *AddOptions) request {
	r := request{
		class:    max(Routine, min(o.Class, Urgent)),
		priority: o.Priority,
		isRetry:  o.RateLimited,
		replace:  o.Replace,
		batch:    o.Batch,
	}

	// A plain Add does not pay for reading the clock.
	if o.After <= 0 && o.Spread <= 0 && !o.RateLimited {
		return r
	}

	now := q.now()
	if delay := limitDelay(o.After) + q.spreadDelay(e.item, o.Spread); delay > 0 {
		r.due = now + delay
	}

	// If there is both a delay and a backoff, the earlier one wins.
	if o.RateLimited {
		retry := q.countRateLimited(e, now)
		if r.due == 0 || retry < r.due {
			r.due = retry
		}
	}
	return r
}

// limitDelay returns a delay between 0 and forever.
func limitDelay(delay time.Duration) time.Duration { return max(0, min(delay, forever)) }

// addJitter returns a pause of the backoff with Options.Jitter. The result is
// between 0 and forever plus maxJitter.
func (q *Queue[T]) addJitter(delay time.Duration) time.Duration {
	delay = limitDelay(delay)
	if !q.options.Jitter {
		return delay
	}
	return delay + rand.N(min(delay/10, maxJitter)+1)
}

// spreadDelay returns the delay of an item for AddOptions.Spread. It is a hash
// and not a random number, so that the item gets the same delay each time.
func (q *Queue[T]) spreadDelay(item T, spread time.Duration) time.Duration {
	if spread <= 0 {
		return 0
	}
	return time.Duration(maphash.Comparable(q.seed, item) % uint64(min(spread, forever)))
}

// mergeRequest merges r into the pending delivery of an entry, which it creates
// if there is none.
func (q *Queue[T]) mergeRequest(e *entry[T], r request, now instant) {
	if r.isRetry {
		q.stats.Retries++
	}

	// A change starts the followUpWindow. A retry or requeue that is due after
	// that window is routine work, unless the caller has chosen its priority.
	if h := e.history; h != nil {
		if r.isImmediateChange() {
			h.changed = now
		}
		if r.priority == nil && h.isPolling(r, now) {
			r.class = Routine
		}
	}

	if e.next.state == none {
		q.stats.Added++
		e.next = delivery{class: r.class}
		if !e.processing {
			// An idle entry may be in Queue.resting or Queue.failed.
			e.link.remove()
		}
	}

	// Merge the request. The higher priority, class and cause win.
	if r.priority != nil && q.options.Fair {
		q.raisePriority(e, *r.priority)
	}
	if r.cause() == otherChange && q.options.Fair {
		q.chooseBatch(e, r.batch)
	}
	if r.class > e.next.class {
		q.reposition(e, r.class)
	}
	e.next.cause = max(e.next.cause, r.cause())
	if r.isRetry {
		e.next.isRetry = true
	}

	if r.due > 0 {
		q.requestLater(e, r)
	} else {
		q.requestNow(e, r, now)
	}
}

// isPolling reports whether r is a retry or requeue of the class Change that is
// due too long after the item's last change to keep that class.
func (h *history[T]) isPolling(r request, now instant) bool {
	if r.due == 0 || r.class != Change {
		return false
	}
	start := h.followUpStart(now)

	// A start of 0 means that the item has never changed.
	return start == 0 || r.due >= start+followUpWindow
}

// followUpStart returns the start of an item's followUpWindow, or 0 if the item
// has not changed. While the run for a change is in progress, the start is now,
// so that a slow run does not use up the window.
func (h *history[T]) followUpStart(now instant) instant {
	if h.runsChange {
		return now
	}
	return h.changed
}

// chooseBatch moves the pending delivery into the lane of a batch, or back into
// the item's own lane if batch is "": see AddOptions.Batch. A change that is
// already due joins no batch, because it would lose its place in the queue.
func (q *Queue[T]) chooseBatch(e *entry[T], batch string) {
	isDue := e.next.wantedNow || e.next.state == queued
	keepsItsPlace := batch != "" && isDue && e.next.class != Routine
	if keepsItsPlace || batch == e.history.batch {
		return
	}

	e.history.batch = batch
	q.reposition(e, e.next.class)
}

// reposition sets the class of a pending delivery. If the delivery is due, it
// moves to the end of the lane in which it now belongs.
func (q *Queue[T]) reposition(e *entry[T], class Class) {
	switch e.next.state {
	case queued:
		q.noteArrival(e)
		q.queued.reposition(e, class)
	case limited:
		q.noteArrival(e)
		q.limited.reposition(e, class)
	default:
		e.next.class = class
	}
}

// requestLater handles a request with a delay. Unless the request replaces the
// pending delivery, it can only bring that forward.
func (q *Queue[T]) requestLater(e *entry[T], r request) {
	switch {
	case e.next.state == none, r.replace:
		e.next.wantedNow = false
		q.delayUntil(e, r.due, r.due)
	case e.next.state == delayed:
		q.delayUntil(e, min(r.due, e.due), min(r.due, e.latestDue))
	default:
		// The delivery is due already, which is earlier than r asks for.
	}
}

// requestNow handles a request without a delay. The delivery becomes due at
// once, unless the Pace or Debounce holds it back.
func (q *Queue[T]) requestNow(e *entry[T], r request, now instant) {
	wasWantedNow := e.next.wantedNow
	e.next.wantedNow = true

	switch {
	case e.next.state == queued, e.next.state == afterDone:
		// The delivery is due already, and keeps its place.
		return
	case wasWantedNow && r.class == Routine:
		// Routine work must not cut short the Debounce or Pace of an earlier
		// request.
		return
	case r.restEnd > now:
		// The Pace holds back an item that keeps waking itself.
		q.delayUntil(e, r.restEnd, r.restEnd)
		return
	}

	// The class of the merged delivery counts too, because a change must not delay
	// an item for which an Urgent request is pending. A closed queue has no
	// delays.
	isChange := r.class == Change && e.next.class == Change
	mayDebounce := q.options.Debounce > 0 && !q.closed
	if isChange && mayDebounce {
		q.debounce(e, now)
		return
	}

	q.withdraw(e)
	q.makeDue(e, now)
}

// debounce delays a change by Options.Debounce. Each change restarts the delay,
// but only up to a limit, so that an item which changes all the time still runs.
func (q *Queue[T]) debounce(e *entry[T], now instant) {
	latest := now + maxDebounces*q.options.Debounce
	if e.next.state == delayed {
		latest = min(latest, e.latestDue)
	}
	q.delayUntil(e, min(now+q.options.Debounce, latest), latest)
}

// delayUntil makes a delivery wait until due. Debounce may later postpone it,
// but not beyond latest.
func (q *Queue[T]) delayUntil(e *entry[T], due, latest instant) {
	q.ensureDetails(e)
	e.latestDue = latest
	if e.next.state == delayed && e.due == due {
		// The entry keeps its place among those that are due at the same time.
		return
	}

	q.withdraw(e)
	q.noteArrival(e)
	e.next.state = delayed
	e.due = due
	heap.Push(&q.delayed, e)
	q.setTimer()
}

// makeDue queues a delivery whose time has come, unless it has to wait for Done
// or for Options.RetryLimit first. since is when it became due. The entry must
// be in no readyQueue, and not in Queue.delayed.
func (q *Queue[T]) makeDue(e *entry[T], since instant) {
	if q.timed {
		e.due = since
	}

	// Two workers must never have the same item, so this one waits for Done.
	if e.processing {
		e.next.state = afterDone
		return
	}

	// A retry needs no token if the item was also added without a delay.
	isOnlyRetry := e.next.isRetry && !e.next.wantedNow
	limitApplies := q.options.RetryLimit != nil && !q.closed
	if isOnlyRetry && limitApplies {
		e.next.state = limited
		q.noteArrival(e)
		q.limited.push(e)
		q.setTimer()
		return
	}
	q.enqueue(e)
}

// enqueue makes an entry available to Get, and wakes one waiting call.
func (q *Queue[T]) enqueue(e *entry[T]) {
	e.next.state = queued
	q.noteArrival(e)
	q.queued.push(e)
	q.ready.Signal()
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
	e.ownAuthor = Other
	q.setWaiting(e, false)
	if h := e.history; h != nil {
		h.wokeDuringRest = false
		h.batch = ""
		h.priority = 0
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
