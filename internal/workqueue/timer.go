package workqueue

import (
	"cmp"
	"time"
)

// A Queue has no goroutine that could queue delayed items when they are due.
// Instead, Add, Get and Done each call advance first, so they never see an
// overdue item. A single timer calls advance too, for the workers that are
// blocked in Get.
//
// The queue's methods in this file need Queue.mu, except for onTimer.

// advance brings the queue up to the current time, and returns that time. If
// the queue keeps no times and has no delayed item, there is nothing to do, and
// advance returns 0 without reading the clock.
func (q *Queue[T]) advance() instant {
	if !q.timed && q.delayed.Len() == 0 {
		return 0
	}

	now := q.now()
	for q.delayed.Len() > 0 && q.delayed.first().due <= now {
		e := q.delayed.first()
		q.withdraw(e)
		q.moveToBack(e)
		q.makeDue(e, e.due)
	}

	q.admitRetries(now)

	// Forget the idle entries that the Pace no longer needs.
	for q.resting.first != nil && !q.isResting(q.resting.first.history, now) {
		q.dropEntry(q.resting.first)
	}
	return now
}

// token is the state of a queue's request to Options.RetryLimit. The queue
// reserves one token at a time, and chooses the retry that gets it only when the
// token is due. client-go reserves a token at each failure instead, so there a
// single retry may wait for minutes behind items that keep failing.
//
// The zero value means that the queue has no token, and may ask for one now.
type token struct {
	// reserved is set if the queue has reserved a token.
	reserved bool

	// due is when the reserved token may be used. If there is none, it is when the
	// queue asks the limiter again.
	due instant
}

const (
	// maxTokenWait is how far ahead a token is reserved. If the wait would be
	// longer, the queue asks again after tokenPollPeriod, because the limit may
	// be raised meanwhile.
	maxTokenWait    = time.Minute
	tokenPollPeriod = time.Second

	// retryCharge is what a lane is charged for one token. The lanes share tokens
	// here, and not worker time, so each retry costs the same.
	retryCharge = time.Second
)

// admitRetries queues as many retries as Options.RetryLimit allows now.
func (q *Queue[T]) admitRetries(now instant) {
	for q.limited.len() > 0 && q.token.due <= now {
		if !q.token.reserved {
			q.reserveToken(now)
			continue
		}

		// Spend the token on the retry whose turn it is. limited shares tokens as
		// queued shares worker time, so this counts as a run that ends at once.
		q.token = token{}
		e := q.limited.pop(now)
		q.limited.settle(e.history, retryCharge, now)
		e.due = now
		q.enqueue(e)
	}
}

// reserveToken reserves the next token of Options.RetryLimit, unless that is
// more than maxTokenWait away. Either way it sets q.token, and the timer for
// it.
func (q *Queue[T]) reserveToken(now instant) {
	at := q.start.Add(now)
	reservation := q.options.RetryLimit.ReserveN(at, 1)
	wait := reservation.DelayFrom(at)
	if wait > maxTokenWait {
		reservation.CancelAt(at)
		q.token = token{due: now + tokenPollPeriod}
	} else {
		q.token = token{reserved: true, due: now + wait}
	}
	q.setTimer()
}

func (q *Queue[T]) now() instant { return time.Since(q.start) }

// nextTimerDue returns when advance must be called next, or 0.
func (q *Queue[T]) nextTimerDue() instant {
	const never = 4 * forever // later than any due time

	due := instant(never)
	if q.delayed.Len() > 0 {
		due = q.delayed.first().due
	}
	if q.limited.len() > 0 {
		// The token's time may be 0, but returning 0 would mean no timer.
		due = min(due, max(q.token.due, 1))
	}
	if first := q.resting.first; first != nil {
		// The oldest entry could be dropped after one Pace.Rest. Waiting twice
		// as long lets one call of advance drop all entries of that period,
		// where otherwise the timer would fire for each of them.
		due = min(due, first.history.lastEnd()+2*q.options.Pace.Rest)
	}

	if due == never {
		return 0
	}
	return due
}

// setTimer makes the timer fire at nextTimerDue, or earlier.
func (q *Queue[T]) setTimer() {
	due := q.nextTimerDue()
	if due == 0 {
		return // nothing waits for a time
	}

	// A timer that fires too early is left alone, because onTimer sets it again.
	isSet := q.timerDue != 0
	if isSet && q.timerDue <= due {
		return
	}

	q.timerDue = due
	if q.timer == nil {
		q.timer = time.AfterFunc(due-q.now(), q.onTimer)
	} else {
		q.timer.Reset(due - q.now())
	}
}

// onTimer is the function of Queue.timer, and runs on a goroutine of its own.
func (q *Queue[T]) onTimer() {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.timerDue = 0
	q.advance()
	q.setTimer()
}

// delayHeap is a heap of the delayed entries, for container/heap. The entry
// that is due first is at the top. Entries that are due at the same time keep
// the order in which they were delayed.
type delayHeap[T comparable] struct{ entryHeap[T] }

func (d *delayHeap[T]) Less(i, j int) bool {
	a, b := d.entryHeap[i], d.entryHeap[j]
	return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.sequence, b.sequence)) < 0
}
