package metrics

import (
	"maps"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// failures records since when each key of a controller has been failing, for
// hark_oldest_failing_seconds. A mere count cannot tell one key that keeps
// failing from many that each fail once.
//
// A failed key is either retried after a backoff, or "parked": it is not tried
// again until its object or a related one changes.
//
// The zero value is ready to use, and is safe for concurrent use.
type failures struct {
	mu   sync.Mutex
	keys map[watch.Key]failure // whose last reconcile has failed
}

// failure describes a key whose last reconcile failed.
type failure struct {
	since    time.Time // when the first failure after the last success ended
	retry    time.Time // when the next try is due; unused if isParked
	isParked bool      // the key is not retried until something changes
}

// overdueRetry is how long after its due time a retry is still expected. After
// that, the key is assumed to have left the queue, for example because another
// process has become its leader.
const overdueRetry = 20 * time.Minute

// observeEnd records the outcome of a reconcile. A failure begins or continues
// a series of failures, and any other outcome ends it. The exception is a
// reconcile that has to wait for a cache, which changes nothing.
func (f *failures) observeEnd(r *telemetry.Reconcile) {
	if r.Outcome == workqueue.Waiting {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Outcome != workqueue.Retried && r.Outcome != workqueue.Parked {
		delete(f.keys, r.Item)
		return
	}

	if f.keys == nil {
		f.keys = map[watch.Key]failure{}
	}
	now := time.Now()
	next := failure{since: now, retry: now.Add(r.Next), isParked: r.Outcome == workqueue.Parked}
	if earlier, ok := f.keys[r.Item]; ok {
		next.since = earlier.since
	}

	// Clone the key, because its strings may keep a cached object in memory.
	f.keys[r.Item.Clone()] = next
}

// forgetDropped forgets the keys that have left the queue without a reconcile.
// q holds the current statistics of the queue.
func (f *failures) forgetDropped(q *workqueue.Stats) {
	f.mu.Lock()
	defer f.mu.Unlock()

	// No hook reports a dropped key, so it has to be inferred. A key is gone if
	// the queue has no key in that state at all, or if its retry is long overdue.
	maps.DeleteFunc(f.keys, func(_ watch.Key, entry failure) bool {
		if entry.isParked {
			return q.Parked == 0
		}
		return q.Failing == 0 || time.Since(entry.retry) > overdueRetry
	})
}

// longest returns the longest time for which a key has been failing. Parked
// keys do not count.
func (f *failures) longest() (longest time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, entry := range f.keys {
		if !entry.isParked {
			longest = max(longest, time.Since(entry.since))
		}
	}
	return longest
}

// forgetDeleted forgets a parked key whose object is gone. No further reconcile
// would clear the entry, for example if a predicate filters out the deletion.
// A key that is retried needs no such help, because its retry still comes.
func (f *failures) forgetDeleted(k watch.Key) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.keys[k].isParked {
		delete(f.keys, k)
	}
}

// countNotFailing returns how many of the given keys are neither failing nor parked.
func (f *failures) countNotFailing(keys map[watch.Key]telemetry.Read) (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for k := range keys {
		if _, hasFailed := f.keys[k]; !hasFailed {
			n++
		}
	}
	return n
}
