package workqueue

import (
	"errors"
	"time"
)

// verdict is what the result of a run asks the queue to do with its item.
//
// A worker of a Pool ends each run in two steps. First, judge turns the result
// into a verdict. That calls methods of the user's error, so it happens outside
// the queue's lock. Then Queue.conclude applies the verdict under the lock.
type verdict struct {
	// outcome is Retried for a failure that may still be parked by MaxTries.
	outcome Outcome

	// isFailure is set if the run counts towards MaxTries. A run that only asked
	// for a retry, with ErrAgain, does not.
	isFailure bool

	// retryAfter takes the place of the backoff if it is positive.
	retryAfter time.Duration

	// restored holds the failures that an earlier process saved, or is nil.
	restored *Restored
}

// judge returns the verdict on a run. drainTimedOut says that DrainTimeout has
// ended its context.
func judge(result Result, err error, drainTimedOut bool) verdict {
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
	case drainTimedOut && !permanent, errors.Is(err, ErrInterrupted):
		// The end of the context may have caused the error, so it is not held
		// against the item, unless the function says that no retry can help.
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

	// Update the failures, and request the next run if the outcome needs one.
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
		q.setWaiting(e, !q.closed) // a closed queue drops the request
	case Retried, Parked:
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
	f := e.unparkedFailure()
	if v.isFailure {
		q.addFailure(&f, now)
	} else {
		q.beginPause(&f, now)
	}

	due := f.pauseEnd
	if v.retryAfter > 0 {
		due = now + limitDelay(v.retryAfter)

		// End the backoff's pause by then too. If the retry failed within that
		// pause, it would not be counted, and would wait for the rest of it.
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
