package workqueue

// failure is the state of an item's backoff: its failures since the last Forget,
// whether AddRateLimited or a Pool reported them. Once it is stored in an entry
// it is replaced but never modified, because snapshots point into it.
type failure[T comparable] struct {
	// pauses counts the pauses of the backoff so far, and so determines the
	// length of the next one.
	pauses int

	// pauseEnd is the end of the last pause, or 0 if this process has begun none.
	pauseEnd instant

	// count is the number of failures that count towards PoolOptions.MaxTries.
	// It may be less than pauses, because a run that only asks for a retry,
	// with ErrAgain, begins a pause without being a failure.
	count int

	// parkings counts the runs that have ended as Parked, which means that the
	// Pool stopped retrying the item. It exceeds one only if the parked item
	// ran again for a change that it made itself. requestOwnChange derives the
	// pause before the next such run from it.
	parkings int

	// last is the last run of a Pool that has ended as Retried or Parked. It is
	// zero if only AddRateLimited has reported failures.
	last Attempt[T]
}

// isParked reports whether a Pool stopped retrying the item. f may be nil.
func (f *failure[T]) isParked() bool { return f != nil && f.last.Outcome == Parked }

// hasAttempt reports whether f.last is set. f may be nil.
func (f *failure[T]) hasAttempt() bool { return f != nil && f.last.Outcome != 0 }

// isFailing reports whether the item failed and is not parked. f may be nil.
func (f *failure[T]) isFailing() bool { return f != nil && f.count > 0 && !f.isParked() }

func (e *entry[T]) isParked() bool { return e.failure.isParked() }

// awaitsRetryOrChange reports whether the item has failed, and is either parked
// or already scheduled to run again.
func (e *entry[T]) awaitsRetryOrChange() bool {
	isScheduled := e.failure != nil && e.next.state != none
	return e.isParked() || isScheduled
}

// failureToContinue returns a copy of the state from which the item's next
// failure is counted.
//
// A parked item starts from zero, because whatever has woken it may have
// removed the cause of its failures. The exception is a run that the item has
// caused by its own change: then the backoff must keep growing, or the item
// would wake itself at full speed.
func (e *entry[T]) failureToContinue() failure[T] {
	if e.failure == nil {
		return failure[T]{}
	}

	hasWokenItself := e.processing && e.history != nil && e.history.cause == ownChange
	if e.isParked() && !hasWokenItself {
		return failure[T]{}
	}
	return *e.failure
}

// setFailure replaces the failure of an entry, and keeps Stats.Failing and
// Stats.Parked up to date.
func (q *Queue[T]) setFailure(e *entry[T], f *failure[T]) {
	if f == e.failure {
		return
	}

	if e.failure.isFailing() {
		q.stats.Failing--
	}
	if e.failure.isParked() {
		q.stats.Parked--
	}

	q.ensureDetails(e)
	e.failure = f
	if f.isFailing() {
		q.stats.Failing++
	}
	if f.isParked() {
		q.stats.Parked++
	}
}

// addFailure updates f for a failure that happens now.
//
// A failure begins a new pause, and is counted, only if the last pause has
// passed. Otherwise a burst of changes would drive the backoff to its limit
// within a moment. With the default Backoff:
//
//	fails at   count   retry at
//	0 ms       1       10 ms
//	4 ms       1       10 ms     (a change has run it early)
//	10 ms      2       30 ms
func (q *Queue[T]) addFailure(f *failure[T], now instant) {
	beganPause := q.beginPause(f, now)

	// The first real failure counts even during a pause, which a run that only
	// asked for a retry may have begun.
	if beganPause || f.count == 0 {
		f.count++
	}
}

// beginPause begins the next pause of the backoff in f. It returns false, and
// does nothing, if the last pause is not over.
func (q *Queue[T]) beginPause(f *failure[T], now instant) bool {
	if now < f.pauseEnd {
		return false
	}

	f.pauses++
	f.pauseEnd = now + q.addJitter(q.options.Backoff.Delay(f.pauses))
	return true
}

// countRateLimited counts a call of AddRateLimited as a failure, and returns
// when the retry is due.
func (q *Queue[T]) countRateLimited(e *entry[T], now instant) instant {
	f := e.failureToContinue()
	q.addFailure(&f, now)
	q.setFailure(e, &f)
	return f.pauseEnd
}

// NumRequeues returns the number of backoff pauses of an item since it was last
// forgotten or parked.
func (q *Queue[T]) NumRequeues(item T) int {
	q.mu.Lock()
	defer q.mu.Unlock()

	if e := q.entries.get(item); e != nil {
		return e.failureToContinue().pauses
	}
	return 0
}

// Forget clears the failures of an item, after a success or when it is given up.
// A parked item is no longer parked. Forget changes nothing else: a pending
// delivery stays, and Done must still be called.
func (q *Queue[T]) Forget(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()

	e := q.entries.get(item)
	if e == nil || e.failure == nil {
		return
	}

	q.setFailure(e, nil)

	// An idle entry was kept only for its failure.
	if e.isIdle() {
		q.dropEntry(e)
	}
}

// lastFailure returns the last run of an item that a Pool retries or has parked.
func (q *Queue[T]) lastFailure(item T) (Attempt[T], bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	e := q.entries.get(item)
	if e == nil || !e.failure.hasAttempt() {
		return Attempt[T]{}, false
	}
	return e.failure.last, true
}

// parkedAttempts returns the last runs of the parked items, in no particular order.
func (q *Queue[T]) parkedAttempts() []Attempt[T] {
	q.mu.Lock()
	defer q.mu.Unlock()

	// There may be very many entries, and usually none of them is parked.
	if q.stats.Parked == 0 {
		return nil
	}

	attempts := make([]Attempt[T], 0, q.stats.Parked)
	for e := range q.entries.all {
		if e.isParked() {
			attempts = append(attempts, e.failure.last)
		}
	}
	return attempts
}
