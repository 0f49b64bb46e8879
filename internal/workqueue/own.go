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
// that the change was another writer's. So the pauses are long from the start,
// whatever Options.Backoff is.
var parkedPauses = Backoff{Base: time.Minute}

// mayWake reports whether an own change can run an item that has failed.
func (a Author) mayWake() bool { return a == PerhapsSelf || a == SelfOnChild }

// addOwnChange handles a request whose Author is not Other.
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
	case !e.awaitsRetryOrChange(), madeProgress:
		// There is no backoff to protect, or the item has made progress on a
		// child. Only the Pace can delay it.
		r.restEnd = q.updatePace(e, now)
	case author == Self:
		// The change is certainly a result of the failed run.
		return
	case !e.previousOwnAuthor.mayWake():
		// The change may be another writer's, and the run before had no such
		// change. The item runs at once.
	case e.next.state != none:
		// The pending retry will see the change.
		return
	default:
		// The item is parked, so no retry would see the change, and it needs a run
		// of its own. After its first parking it usually ran at once, by the case
		// above, so the pauses count from the second.
		pause := parkedPauses.Delay(e.failure.parkings - 1)
		r.due = max(e.failure.pauseEnd, now+q.addJitter(pause))
		r.isRetry = true
	}

	q.request(e, r, now)
}

// updatePace records whether an own change continues a hot loop. If Options.Pace
// throttles the item, it returns the time at which the item may run, and
// otherwise 0.
func (q *Queue[T]) updatePace(e *entry[T], now instant) instant {
	h := e.history
	if h == nil || !q.isResting(h, now) {
		return 0
	}
	restEnd := h.ended + q.options.Pace.Rest

	// A run that the item has asked for by a short requeue, or that another
	// writer has caused, is never delayed.
	hasShortDelay := e.next.state != none && e.next.cause == noChange && e.next.at < restEnd
	hasShortRequeue := hasShortDelay && !e.next.isRetry
	if hasShortRequeue || e.next.cause == otherChange {
		return 0
	}

	// Only the first change for a delivery decides whether it continues the loop.
	if e.next.cause == noChange {
		h.wokeDuringRest = true
	}
	if !h.wokeDuringRest || h.loopRuns < q.options.Pace.Burst {
		return 0
	}

	// The item is throttled, but a delivery that is due earlier keeps its time.
	if e.next.state == delayed {
		return min(restEnd, e.next.at)
	}
	return restEnd
}

// isResting reports whether an item's last run ended less than Pace.Rest ago.
func (q *Queue[T]) isResting(h *history[T], now instant) bool {
	return h.ended > 0 && q.options.Pace.Rest > 0 && now < h.ended+q.options.Pace.Rest
}

// nextContinuesLoop reports whether the Pace counts the pending delivery. The
// entry must have a history.
func (e *entry[T]) nextContinuesLoop() bool {
	return e.history.wokeDuringRest && e.next.cause == ownChange
}

// countRun counts the pending delivery, which is handed out now, for the Pace.
func (e *entry[T]) countRun(now instant) {
	h := e.history
	if !e.nextContinuesLoop() {
		h.loopRuns = 0
		return
	}

	if h.loopRuns == 0 {
		h.loopSince = now
	}
	h.loopRuns++
}
