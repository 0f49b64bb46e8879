package metrics

import (
	"maps"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// failures records since when each key of a controller has been failing. A mere
// count cannot tell one key that keeps failing from many that each fail once.
// The zero value is ready to use, and is safe for concurrent use.
type failures struct {
	mu   sync.Mutex
	keys map[watch.Key]failure // whose last reconcile has failed
}

// failure describes a key whose last reconcile failed.
type failure struct {
	since    time.Time // the first one since the last success
	retry    time.Time // when the next try is due
	isParked bool      // the key is not retried until something changes
}

// overdueRetry is the time after which a key counts as gone if its retry has
// not come, as after a failover.
const overdueRetry = 20 * time.Minute

// observeEnd records the outcome of a reconcile. One that only waits for a
// cache neither begins nor ends a series of failures.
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

// sweep forgets the keys that have left the queue without a reconcile, and
// returns the longest time for which a remaining key has been failing. Parked
// keys do not count for that time.
func (f *failures) sweep(q *workqueue.Stats) (longest time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()

	// No hook reports a dropped key, so infer it from the queue's counts and
	// from overdue retries.
	maps.DeleteFunc(f.keys, func(_ watch.Key, entry failure) bool {
		if entry.isParked {
			return q.Parked == 0
		}
		return q.Failing == 0 || time.Since(entry.retry) > overdueRetry
	})

	for _, entry := range f.keys {
		if !entry.isParked {
			longest = max(longest, time.Since(entry.since))
		}
	}
	return longest
}

// forgetDeleted forgets a parked key with its object, because a predicate may
// drop the reconcile of that deletion.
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
