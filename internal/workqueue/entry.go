package workqueue

import "time"

// instant is a time on the monotonic clock, measured from Queue.start. The zero
// value means that there is no such time.
type instant = time.Duration

// forever is the longest delay. Longer ones are cut to it, so that adding them
// to an instant cannot overflow.
const forever = 50 * 365 * 24 * time.Hour

// entry is all that a Queue remembers about one item. Queue.mu guards it.
//
// An entry is created when its item is first added. When the entry becomes
// idle, retire decides whether to keep it.
type entry[T comparable] struct {
	item T

	// next is the pending delivery. Its state is none if there is no such
	// delivery. An item can have one while it is being processed.
	next delivery

	// processing is set from Get to Done. Then the entry is in Queue.processing.
	processing bool

	// ownAuthor records the changes that the item's own runs have made since
	// the last Get, such as a write to the status of its object. It is Other if
	// there were none. If they have different authors, it is the one that runs
	// the item soonest. addOwnChange sets it, and clearDelivery resets it.
	ownAuthor Author

	// previousOwnAuthor is what ownAuthor was just before the last Get.
	// requestOwnChange uses it to notice an item that wakes itself twice in a
	// row.
	previousOwnAuthor Author

	// isWaiting is set when a run ends with the outcome Waiting, for example
	// because a cache could not answer it yet. It is cleared when the next
	// delivery is handed out or dropped. Only Queue.setWaiting changes it.
	isWaiting bool

	// index is the position in Queue.delayed or in lane.entries, while the entry
	// waits in one of them.
	index int32

	// link is the entry's place in a readyQueue's byAge, or in Queue.processing,
	// resting or failed.
	link link[T]

	// details is never nil, but may be Queue.noDetails.
	*details[T]
}

// details is the part of an entry that an item needs only if it is delayed or
// fails, or if the queue keeps times. All other entries share Queue.noDetails,
// which nearly halves the memory of a backlog. So call Queue.ensureDetails before
// you set a field, unless the queue keeps times or the entry is delayed.
type details[T comparable] struct {
	// due is when the pending delivery will be due while it is delayed. In the later
	// states it is when it became due, if the queue keeps times. For a retry that
	// has waited for Options.RetryLimit, it is reset when the retry is queued.
	due instant

	// latestDue is the time beyond which Debounce does not postpone the pending
	// delivery. It is valid while that is delayed.
	latestDue instant

	// sequence orders the items of a lane, and those whose delays end at the same
	// time: see Queue.moveToBack.
	sequence uint64

	// failure is nil if the item has not failed since the last Forget. Only
	// Queue.setFailure changes it.
	failure *failure[T]

	// history is nil while the queue keeps no times.
	history *history[T]
}

// ensureDetails gives an entry details of its own, unless it has them.
func (q *Queue[T]) ensureDetails(e *entry[T]) {
	if e.details == &q.noDetails {
		e.details = &details[T]{}
	}
}

// isIdle reports whether the item is neither pending nor being processed.
func (e *entry[T]) isIdle() bool { return e.next.state == none && !e.processing }

// delivery says how and why Get will next return an item. It merges all
// requests that were made since Get last returned the item: see schedule.go.
type delivery struct {
	state deliveryState
	class Class

	// wantedNow is set if one of the requests had no delay, and no later
	// request has replaced it. Only Debounce or Pace can then delay the
	// delivery.
	wantedNow bool

	// isRetry is set if one of the requests followed a failure.
	isRetry bool

	// hasPriority is set if one of the requests had an AddOptions.Priority.
	hasPriority bool

	// cause is the highest cause among the merged requests.
	cause cause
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

// newEntry adds an entry. The caller makes it pending.
func (q *Queue[T]) newEntry(item T, laneName string) *entry[T] {
	e := q.spare
	q.spare = nil
	switch {
	case e != nil:
		// dropEntry has reset it.
	case q.timed:
		e = newTimedEntry[T]()
	default:
		e = &entry[T]{details: &q.noDetails}
	}

	e.item = item
	if q.timed {
		e.history.laneName = laneName
	}
	q.entries.add(e)
	return e
}

// newTimedEntry returns an empty entry with details and a history. They take a
// single allocation.
func newTimedEntry[T comparable]() *entry[T] {
	var parts struct {
		entry   entry[T]
		details details[T]
		history history[T]
	}
	parts.details.history = &parts.history
	parts.entry.details = &parts.details
	return &parts.entry
}

// reset empties an entry for another item. It keeps the memory of its parts.
// Queue.noDetails is empty already, so it stays as it is.
func (e *entry[T]) reset() {
	*e = entry[T]{details: e.details}
	*e.details = details[T]{history: e.history}
	if e.history != nil {
		e.history.reset()
	}
}

// maxFailed bounds the items that are kept for their failures only.
const maxFailed = 4096

// retire drops an entry that has become idle, unless the queue still needs it
// for a failure or for the Pace.
func (q *Queue[T]) retire(e *entry[T]) {
	switch {
	case e.isParked():
		// A parked entry stays until the item is added, forgotten or removed.
		// It is kept out of Queue.failed, where maxFailed could drop it.
	case e.failure != nil:
		// AddRateLimited may be called after Done, and must continue the backoff.
		q.failed.push(e)
		if q.failed.len > maxFailed {
			q.dropEntry(q.failed.first)
		}
	case q.options.Pace.Burst > 0 && !q.closed:
		// The event of the item's own write may still come, and the Pace needs
		// the history to count it.
		q.resting.push(e)
		q.setTimer()
	default:
		q.dropEntry(e)
	}
}

// dropEntry forgets an entry that is neither pending nor being processed. The
// caller must not use it afterwards, because newEntry may.
func (q *Queue[T]) dropEntry(e *entry[T]) {
	q.setFailure(e, nil)
	e.link.remove()
	q.entries.remove(e)

	e.reset()
	q.spare = e
}
