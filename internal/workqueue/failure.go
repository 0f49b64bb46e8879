package workqueue

import (
	"errors"
	"time"
)

// This file is the one place where failures are counted, for AddRateLimited and
// for a Pool.

// failure has an item's failures since the last Forget. Its value is replaced,
// never modified.
type failure[T comparable] struct {
	// pauses counts the pauses of the backoff. pauseEnd is the end of the last one.
	pauses   int
	pauseEnd instant

	// count is the number of failures: one for each pause, unless the run has
	// only asked for a retry.
	count int

	// parkings counts the runs that have ended as Parked. It exceeds one only if
	// the item has woken itself.
	parkings int

	// last is the last run of a Pool that has not succeeded. It is zero without
	// a Pool.
	last Attempt[T]
}

// isParked and isFailing accept nil, which stands for an item without failures.
func (f *failure[T]) isParked() bool { return f != nil && f.last.Outcome == Parked }

func (f *failure[T]) isFailing() bool { return f != nil && f.count > 0 && !f.isParked() }

func (e *entry[T]) isParked() bool { return e.failure.isParked() }

// awaitsRetryOrChange reports whether the item has failed, and is either parked
// or already scheduled to run again.
func (e *entry[T]) awaitsRetryOrChange() bool {
	return e.isParked() || e.failure != nil && e.next.state != none
}

// unparkedFailure returns the failure counts that the next failure increments. A
// parked item starts from zero, unless its own change has caused the current
// run: then its backoff must keep growing.
func (e *entry[T]) unparkedFailure() failure[T] {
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
	if e.failure.isFailing() {
		q.stats.Failing--
	}
	if e.failure.isParked() {
		q.stats.Parked--
	}

	e.failure = f
	if f.isFailing() {
		q.stats.Failing++
	}
	if f.isParked() {
		q.stats.Parked++
	}
}

// nextFailure returns what the failure of an entry becomes if it fails now.
// counts is false for a run that has only asked for a retry.
//
// A failure begins a new pause, and is counted, only if the last pause has
// passed. Otherwise a burst of changes would drive the backoff to its limit
// within a moment. With the default Backoff:
//
//	fails at   count   retry at
//	0 ms       1       10 ms
//	4 ms       1       10 ms     (a change has run it early)
//	10 ms      2       30 ms
func (q *Queue[T]) nextFailure(e *entry[T], now instant, counts bool) failure[T] {
	f := e.unparkedFailure()

	beginsPause := now >= f.pauseEnd
	if beginsPause {
		f.pauses++
		f.pauseEnd = now + q.addJitter(q.options.Backoff.Delay(f.pauses))
	}

	// The first real failure counts even during a pause, which a run that only
	// asked for a retry may have begun.
	if counts && (beginsPause || f.count == 0) {
		f.count++
	}
	return f
}

// countFailure counts a call of AddRateLimited.
func (q *Queue[T]) countFailure(e *entry[T], now instant) *failure[T] {
	const counts = true
	q.setFailure(e, new(q.nextFailure(e, now, counts)))
	return e.failure
}

// NumRequeues returns the counted failures of an item since the last Forget.
func (q *Queue[T]) NumRequeues(item T) int {
	q.mu.Lock()
	defer q.mu.Unlock()

	if e := q.entries[item]; e != nil {
		return e.unparkedFailure().pauses
	}
	return 0
}

// Forget clears the failures of an item, after a success or when it is given up.
// A parked item is no longer parked. Forget changes nothing else: a pending
// delivery stays, and Done must still be called.
func (q *Queue[T]) Forget(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()

	e := q.entries[item]
	if e == nil || e.failure == nil {
		return
	}

	q.setFailure(e, nil)

	// An idle entry was kept only for its failure.
	if e.next.state == none && !e.processing {
		q.dropEntry(e)
	}
}

// lastFailure returns the last run of an item that a Pool retries or has parked.
func (q *Queue[T]) lastFailure(item T) (Attempt[T], bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	e := q.entries[item]
	if e == nil || e.failure == nil {
		return Attempt[T]{}, false
	}
	return e.failure.last, e.failure.last.Outcome != 0
}

// parkedAttempts returns the last runs of the parked items, in no particular order.
func (q *Queue[T]) parkedAttempts() []Attempt[T] {
	q.mu.Lock()
	defer q.mu.Unlock()

	var attempts []Attempt[T]
	for _, e := range q.entries {
		if e.isParked() {
			attempts = append(attempts, e.failure.last)
		}
	}
	return attempts
}

// newAttempt returns the beginning of the run of an item that was handed out.
func (q *Queue[T]) newAttempt(item T) Attempt[T] {
	q.mu.Lock()
	defer q.mu.Unlock()

	a := Attempt[T]{Item: item, Started: time.Now(), Tries: 1}
	if e := q.entries[item]; e != nil {
		a.Class = e.history.class
		a.Lane = e.history.laneName
		a.Waited = e.history.waited
		a.Tries += e.unparkedFailure().last.Tries
		a.Loop = q.loopOf(e)
	}
	return a
}

// Attempt returns the beginning of an item's current run, for workers that use
// no Pool: Item, Started, Class, Lane, Waited and Loop. It returns false if the
// item is not being processed, or if no option makes the queue keep times, as
// Fair does.
func (q *Queue[T]) Attempt(item T) (Attempt[T], bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	e := q.entries[item]
	isProcessing := e != nil && e.processing
	if !isProcessing || !q.timed {
		return Attempt[T]{}, false
	}

	h := e.history
	return Attempt[T]{
		Item:    item,
		Started: q.toTime(h.started),
		Class:   h.class,
		Lane:    h.laneName,
		Waited:  h.waited,
		Loop:    q.loopOf(e),
	}, true
}

// verdict is what the error of a run asks for.
type verdict struct {
	// outcome is Retried for a failure that may still be parked by MaxTries.
	outcome Outcome
	// isFailure is not set for a run that has only asked for a retry.
	isFailure bool
	// retryAfter takes the place of the backoff if it is positive.
	retryAfter time.Duration

	// restored has the failures that an earlier process has saved, or is nil.
	restored *Restored
}

// judge returns the verdict on a run. drained says that DrainTimeout has ended
// its context.
func judge(result Result, err error, drained bool) verdict {
	_, permanent := errors.AsType[*permanentError](err)
	restored, _ := errors.AsType[*Restored](err)

	switch {
	case err == nil && result.RequeueAfter > 0:
		return verdict{outcome: Requeued}
	case err == nil:
		return verdict{outcome: Succeeded}
	case errors.Is(err, ErrSkipped):
		return verdict{outcome: Skipped, restored: restored}
	case errors.Is(err, ErrWaiting):
		return verdict{outcome: Waiting}
	case drained && !permanent, errors.Is(err, ErrInterrupted):
		return verdict{outcome: Interrupted}
	case permanent:
		return verdict{outcome: Parked, isFailure: true}
	}

	v := verdict{outcome: Retried, isFailure: !errors.Is(err, ErrAgain)}
	if retry, ok := errors.AsType[*retryAfterError](err); ok {
		v.retryAfter = retry.delay
	}
	return v
}

// maxWait is the time after which an item with the outcome Waiting runs again,
// unless it is added earlier.
const maxWait = 5 * time.Minute

// conclude sets Tries, Failures, Outcome and Next of a run that has ended, and
// asks for the next run. The item is still being processed.
func (q *Queue[T]) conclude(a *Attempt[T], v verdict, maxTries int) {
	// Options.Lane is the user's code, so it must run outside the lock.
	laneName := q.laneOf(a.Item)
	q.mu.Lock()
	defer q.mu.Unlock()

	now := q.advance()
	e := q.entries[a.Item]
	if e == nil {
		// The pool's function has called Done itself, which has dropped the entry.
		e = q.newEntry(a.Item, laneName)
	}

	before := e.unparkedFailure()
	a.Tries = before.last.Tries + 1
	a.Failures = before.count
	a.Outcome = v.outcome

	var next *request
	switch v.outcome {
	case Succeeded:
		q.setFailure(e, nil)
	case Requeued:
		q.setFailure(e, nil)
		a.Next = limitDelay(a.Result.RequeueAfter)
		next = &request{due: now + a.Next}
	case Skipped:
		next = q.restore(e, v.restored)
	case Interrupted:
		next = &request{class: a.Class}
	case Waiting:
		a.Next = maxWait
		next = &request{due: now + maxWait}
		q.setWaiting(e, !q.closed)
	default:
		next = q.recordFailedAttempt(e, a, v, maxTries, now)
	}

	if next != nil && !q.closed {
		q.request(e, *next, now)
	}

	// Usually Done retires the entry, but not if the function has called it early.
	if e.next.state == none && !e.processing {
		e.link.remove()
		q.retire(e)
	}
}

// recordFailedAttempt counts a run that has failed. It returns the request for
// the retry, or nil.
func (q *Queue[T]) recordFailedAttempt(
	e *entry[T], a *Attempt[T], v verdict, maxTries int, now instant,
) *request {
	f := q.nextFailure(e, now, v.isFailure)
	due := f.pauseEnd
	if v.retryAfter > 0 {
		due = now + limitDelay(v.retryAfter)

		// A later failure must not inherit the rest of a longer pause.
		f.pauseEnd = min(f.pauseEnd, due)
	}

	a.Failures = f.count
	exhausted := maxTries > 0 && f.count >= maxTries
	if v.isFailure && exhausted {
		a.Outcome = Parked
	}

	var retry *request
	if a.Outcome == Retried {
		a.Next = due - now
		retry = &request{due: due, isRetry: true}
	} else {
		f.parkings++
	}

	f.last = *a
	q.setFailure(e, &f)
	return retry
}

// restore gives an entry the failures of an earlier process, or none. It returns
// the request for the retry, or nil.
func (q *Queue[T]) restore(e *entry[T], saved *Restored) *request {
	if saved == nil {
		q.setFailure(e, nil)
		return nil
	}

	f := &failure[T]{pauses: saved.Tries, count: saved.Failures}
	f.last = Attempt[T]{
		Item:     e.item,
		Started:  saved.Parked,
		Tries:    saved.Tries,
		Failures: saved.Failures,
		Err:      saved.Err,
		Outcome:  Parked,
	}

	// An item that was not parked runs again at once.
	var retry *request
	if saved.Parked.IsZero() {
		f.last.Outcome = Retried
		retry = &request{class: Routine}
	}

	q.setFailure(e, f)
	return retry
}
