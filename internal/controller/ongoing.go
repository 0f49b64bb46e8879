package controller

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// ongoingLimit is how long a trouble counts as ongoing after it was last seen.
	ongoingLimit = time.Minute
	// maxOngoing bounds the troubles of one sort. Further ones are not counted.
	maxOngoing = 1000
)

// ongoing remembers the recent troubles of one sort, such as fights or hot
// loops, for Status. The zero value is ready to use. It is safe for concurrent
// use.
type ongoing[K comparable, V any] struct {
	mu       sync.Mutex
	troubles map[K]trouble[V]
}

type trouble[V any] struct {
	value       V
	first, last time.Time // when it was seen
}

// note says that a trouble has begun, or goes on.
func (o *ongoing[K, V]) note(k K, value V) {
	o.mu.Lock()
	defer o.mu.Unlock()

	now := time.Now()
	t, isKnown := o.troubles[k]
	if !isKnown {
		o.dropOld()
		if len(o.troubles) == maxOngoing {
			return
		}
		t.first = now
	}

	if o.troubles == nil {
		o.troubles = map[K]trouble[V]{}
	}
	o.troubles[k] = trouble[V]{value: value, first: t.first, last: now}
}

// end says that a trouble is over, if there was one.
func (o *ongoing[K, V]) end(k K) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.troubles, k)
}

// all returns the troubles, the oldest first.
func (o *ongoing[K, V]) all() []trouble[V] {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropOld()
	return slices.SortedFunc(maps.Values(o.troubles), func(a, b trouble[V]) int {
		return a.first.Compare(b.first)
	})
}

// dropOld removes the troubles that have not been seen for ongoingLimit. The
// caller holds mu.
func (o *ongoing[K, V]) dropOld() {
	maps.DeleteFunc(o.troubles, func(_ K, t trouble[V]) bool {
		return time.Since(t.last) >= ongoingLimit
	})
}
