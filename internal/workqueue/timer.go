package workqueue

import (
	"cmp"
	"time"
)

// This file does what the passing of time requires of a Queue, which has no
// goroutine for that. Add, Get and Done each call advance first, so they never
// see an overdue item. A single timer calls it too, for the workers that are
// blocked in Get.
//
// The queue's methods in this file need Queue.mu, except for onTimer.

// advance queues the delayed items and retries that are due, drops idle entries
// after Pace.Rest, and returns the current time. If the queue keeps no times and
// has no delayed item, it returns 0 without reading the clock.
func (q *Queue[T]) advance() instant {
	if !q.timed && len(q.delayed) == 0 {
		return 0
	}

	now := q.now()
	for len(q.delayed) > 0 && q.delayed[0].next.at <= now {
		e := q.delayed[0]
		q.withdraw(e)
		q.makeDue(e, e.next.at)
	}

	q.admitRetries(now)

	for q.resting.first != nil && !q.isResting(q.resting.first.value.history, now) {
		q.dropEntry(q.resting.first.value)
	}
	return now
}

// token is the state of the one request that a queue has made to
// Options.RetryLimit. client-go reserves a token for each failure instead, so
// there a single retry waits for minutes behind items that keep failing.
type token struct {
	// reserved is set if the queue has a token, which it may use from due on.
	reserved bool

	// due is also when the queue asks again, if it did not get one.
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
		e.next.at = now
		q.enqueue(e)
	}
}

// reserveToken asks Options.RetryLimit for a token.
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
	if len(q.delayed) > 0 {
		due = q.delayed[0].next.at
	}
	if q.limited.len() > 0 {
		// The token's time may be 0, but returning 0 would mean no timer.
		due = min(due, max(q.token.due, 1))
	}
	if first := q.resting.first; first != nil {
		// Waiting for twice the rest lets one call drop many entries.
		due = min(due, first.value.history.ended+2*q.options.Pace.Rest)
	}

	if due == never {
		return 0
	}
	return due
}

// setTimer makes the timer fire at nextTimerDue, or earlier.
func (q *Queue[T]) setTimer() {
	due := q.nextTimerDue()

	// A timer that fires too early is left alone, because onTimer sets it again. 0
	// means that no timer is set, or that none is needed.
	firesInTime := q.timerDue != 0 && q.timerDue <= due
	if due == 0 || firesInTime {
		return
	}

	q.timerDue = due
	if q.timer == nil {
		q.timer = time.AfterFunc(due-q.now(), q.onTimer)
	} else {
		q.timer.Reset(due - q.now())
	}
}

func (q *Queue[T]) onTimer() {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.timerDue = 0
	q.advance()
	q.setTimer()
}

// delayHeap is a heap of the delayed entries, for container/heap. Entries that are
// due at the same time keep their order of arrival.
type delayHeap[T comparable] []*entry[T]

func (d delayHeap[T]) Len() int { return len(d) }

func (d delayHeap[T]) Less(i, j int) bool {
	a, b := &d[i].next, &d[j].next
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.arrival, b.arrival)) < 0
}

func (d delayHeap[T]) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].index = int32(i)
	d[j].index = int32(j)
}

func (d *delayHeap[T]) Push(e any) {
	e.(*entry[T]).index = int32(len(*d))
	*d = append(*d, e.(*entry[T]))
}

func (d *delayHeap[T]) Pop() any {
	last := len(*d) - 1
	e := (*d)[last]
	(*d)[last] = nil
	*d = (*d)[:last]
	return e
}
