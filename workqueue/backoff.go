package workqueue

import (
	"cmp"
	"strings"
	"time"
)

const (
	defaultBackoffBase = 10 * time.Millisecond
	defaultBackoffMax  = 1000 * time.Second
)

// Backoff is the pause after failures in a row: Base after the first one, doubled with
// each further one, up to Max.
type Backoff struct {
	// Base is the first pause; 0 or less means 10 ms.
	Base time.Duration
	// Max is the longest pause; 0 or less means 1000 s.
	Max time.Duration
}

// Delay returns the pause after a number of failures in a row. Less than one failure
// counts as one.
func (b Backoff) Delay(failures int) time.Duration {
	delay := cmp.Or(max(b.Base, 0), defaultBackoffBase)
	most := cmp.Or(max(b.Max, 0), defaultBackoffMax)
	for range max(failures, 1) - 1 {
		if delay > most/2 {
			return most
		}
		delay *= 2
	}
	return min(delay, most)
}

// failureState has an item's failures since the last Forget.
type failureState struct {
	count int     // 0 if an error was recorded, but no failure was counted
	pause instant // end of the pause that the last counted failure began
	text  string  // of the last error
	at    instant // of the last error
}

func (e *entry[T]) failureCount() int {
	if e.failure == nil {
		return 0
	}
	return e.failure.count
}

// inBackoff reports whether the pause of the last counted failure has not passed.
func (e *entry[T]) inBackoff(now instant) bool { return e.failureCount() > 0 && now < e.failure.pause }

// scheduleRetry returns when an item that has failed is to be tried again. The failure counts
// if the pause of the last one has passed.
func (q *Queue[T]) scheduleRetry(e *entry[T]) instant {
	if now := q.now(); !e.inBackoff(now) {
		f := e.ensureFailureState()
		f.count++
		f.pause = now + min(q.options.Backoff.Delay(f.count), forever)
	}
	return e.failure.pause
}

func (e *entry[T]) ensureFailureState() *failureState {
	if e.failure == nil {
		e.failure = &failureState{}
	}
	return e.failure
}

// updateRetryingCount updates Stats.Retrying after a change of an entry's delay or failures.
func (q *Queue[T]) updateRetryingCount(e *entry[T]) {
	if e.retrying {
		q.stats.Retrying--
	}
	e.retrying = e.pending == delayed && e.failureCount() > 0
	if e.retrying {
		q.stats.Retrying++
	}
}

// retryDelay returns the pause that AddRateLimited would give an item now.
func (q *Queue[T]) retryDelay(item T) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.findEntry(item)
	now := q.now()
	switch {
	case e == nil:
		return q.options.Backoff.Delay(1)
	case e.inBackoff(now):
		return e.failure.pause - now
	}
	return q.options.Backoff.Delay(e.failureCount() + 1)
}

// NumRequeues returns the counted failures of an item since the last Forget.
func (q *Queue[T]) NumRequeues(item T) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if e := q.findEntry(item); e != nil {
		return e.failureCount()
	}
	return 0
}

// Forget clears the failures of an item, after a success or when it is given up. It
// changes nothing else: Done must still be called.
func (q *Queue[T]) Forget(item T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if e := q.findEntry(item); e != nil {
		e.failure = nil
		q.updateRetryingCount(e)
		if e.idle {
			q.dropEntry(e)
		}
	}
}

// maxErrorText bounds the bytes of an error that are kept.
const maxErrorText = 512

// recordError keeps the text of an item's last error for Snapshot, until Forget. It does
// nothing for an item that the queue does not know.
func (q *Queue[T]) recordError(item T, err error) {
	if err == nil {
		return
	}
	text := err.Error()
	if len(text) > maxErrorText {
		text = strings.ToValidUTF8(strings.Clone(text[:maxErrorText]), "")
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if e := q.findEntry(item); e != nil {
		f := e.ensureFailureState()
		f.text = text
		f.at = q.now()
	}
}
