package workqueue

import (
	"time"
)

// This file decides when an item runs for a change that it has made itself: see
// Author and Pace.
//
// For example, a reconcile fails and writes the error, with a timestamp, into
// the status of its object. If that change ended the backoff as others do, the
// next run would fail and write again at once, without end. So:
//
//	author of the change       the failed item runs
//	Self                       after its backoff
//	PerhapsSelf                at once, since it may be another writer's
//	PerhapsSelf, once more     after its backoff

// parkedPauses is the backoff of a parked item (one that is no longer retried)
// whose own changes keep running it. Such a run is needed only in the rare case
// that the change was another writer's. So the pauses start at a minute, and
// double up to defaultBackoffMax, whatever Options.Backoff is.
var parkedPauses = Backoff{Base: time.Minute}

// mayWake reports whether a is the author of an own change that can end the
// backoff of a failed item, or wake a parked one.
func (a Author) mayWake() bool { return a == PerhapsSelf || a == SelfOnChild }

// addOwnChange handles a call of AddWith whose Author is not Other. The caller
// holds Queue.mu, as for all methods in this file.
func (q *Queue[T]) addOwnChange(e *entry[T], author Author, now instant) {
	// Keep the author that runs the item soonest: SelfOnChild, then PerhapsSelf,
	// then Self.
	if !e.ownAuthor.mayWake() || author == SelfOnChild {
		e.ownAuthor = author
	}

	// What the change leads to depends on whether the run fails. So during a run
	// the decision is left to Done.
	if !e.processing {
		q.requestOwnChange(e, author, now)
	}
}

// requestOwnChange asks for the run that an own change needs, if any. The item's
// last run has ended.
func (q *Queue[T]) requestOwnChange(e *entry[T], author Author, now instant) {
	r := request{class: Change, isOwn: true}
	madeProgress := author == SelfOnChild && !e.isParked()

	switch {
	case e.isWaiting:
		// The item waits for a cache, and is added again when that can answer.
		return
	case !e.awaitsRetryOrChange():
		// The item is neither in a backoff nor parked, so it runs again as for any
		// change. Only the Pace can delay it.
		r.restEnd = q.updatePace(e, now)
	case madeProgress:
		// The failed run has changed a child, so the next run may get further. That
		// ends the backoff, but the Pace still applies.
		r.restEnd = q.updatePace(e, now)

	case author == Self:
		// The change is certainly a result of the failed run, so it is no
		// reason to try again early.
		return
	case !e.previousOwnAuthor.mayWake():
		// The change may be another writer's, and the failed run was not itself
		// preceded by such a change. So there is no sign of a loop yet, and the
		// item runs at once.
	case e.next.state != none:
		// The item seems to keep waking itself. It waits for its pending retry,
		// which will see the change.
		return
	default:
		// The item seems to keep waking itself, but it is parked, so no retry
		// would see the change. It gets a run after a long pause. After its
		// first parking it usually ran at once, as described above, so the
		// pauses count from the second parking.
		pause := parkedPauses.Delay(e.failure.parkings - 1)
		r.due = max(e.failure.pauseEnd, now+q.addJitter(pause))
		r.isRetry = true
	}

	q.mergeRequest(e, r, now)
}

// updatePace records whether an own change continues a hot loop, in which each
// run of an item triggers the next. If Options.Pace slows the item down, it
// returns the time at which the item may run, and otherwise 0.
func (q *Queue[T]) updatePace(e *entry[T], now instant) instant {
	h := e.history
	if h == nil || !q.isResting(h, now) {
		return 0
	}
	restEnd := h.lastEnd() + q.options.Pace.Rest

	// A run that another writer has caused is no part of a loop.
	if e.next.cause == otherChange {
		return 0
	}

	// An item that has asked to run again before restEnd wants to run that fast.
	isRequeue := e.next.state != none && e.next.cause == noChange && !e.next.isRetry
	if isRequeue && e.due < restEnd {
		return 0
	}

	// Only the first change for a delivery decides whether it continues the loop.
	if e.next.cause == noChange {
		h.wokeDuringRest = true
	}
	isThrottled := h.wokeDuringRest && h.run.loopRuns >= q.options.Pace.Burst
	if !isThrottled {
		return 0
	}

	// The item is throttled, but a delivery that is due earlier keeps its time.
	if e.next.state == delayed {
		return min(restEnd, e.due)
	}
	return restEnd
}

// isResting reports whether an item's last run ended less than Pace.Rest ago.
func (q *Queue[T]) isResting(h *history[T], now instant) bool {
	return h.lastEnd() > 0 && q.options.Pace.Rest > 0 && now < h.lastEnd()+q.options.Pace.Rest
}

// nextContinuesLoop reports whether the Pace counts the pending delivery. The
// entry must have a history.
func (e *entry[T]) nextContinuesLoop() bool {
	return e.history.wokeDuringRest && e.next.cause == ownChange
}

// countRun updates run.loopRuns for the pending delivery, which Get is
// handing out now. A run that does not continue the loop resets the count.
func (e *entry[T]) countRun(now instant) {
	r := e.history.run
	if !e.nextContinuesLoop() {
		r.loopRuns = 0
		return
	}

	if r.loopRuns == 0 {
		r.loopSince = now
	}
	r.loopRuns++
}
