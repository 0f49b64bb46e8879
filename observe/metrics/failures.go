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

type failure struct {
	since    time.Time // the first one since the last success
	retry    time.Time
	isParked bool
}

// overdueRetry is the time after which a key counts as gone if its retry has
// not come, as after a failover.
const overdueRetry = 20 * time.Minute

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
	f.keys[r.Item.Clone()] = next
}

// longest returns the longest time for which a key that is not parked has been
// failing. It also forgets the keys that the queue has dropped.
func (f *failures) longest(q *workqueue.Stats) (longest time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()

	maps.DeleteFunc(f.keys, func(_ watch.Key, k failure) bool {
		if k.isParked {
			return q.Parked == 0
		}
		return q.Failing == 0 || time.Since(k.retry) > overdueRetry
	})

	for _, k := range f.keys {
		if !k.isParked {
			longest = max(longest, time.Since(k.since))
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

// countOthers returns how many of the given keys are neither failing nor parked.
func (f *failures) countOthers(keys map[watch.Key]telemetry.Read) (others int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for k := range keys {
		if _, hasFailed := f.keys[k]; !hasFailed {
			others++
		}
	}
	return others
}
