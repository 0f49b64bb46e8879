package controller

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// ongoingLimit is how long a problem counts as ongoing after it was last seen.
	ongoingLimit = time.Minute
	// maxOngoing bounds the problems of one sort. Further ones are not counted.
	maxOngoing = 1000
)

// ongoing remembers the current problems of one sort, such as the keys in a hot
// loop, for Controller.Status. A key may simply stop running, so a problem also
// expires if it is not seen again.
//
// The zero value is ready to use. It is safe for concurrent use.
type ongoing[K comparable, V any] struct {
	mu       sync.Mutex
	problems map[K]problem[V]
}

// problem is the latest description of a problem, and when it was seen.
type problem[V any] struct {
	value               V
	firstSeen, lastSeen time.Time
}

// note records that a problem has begun, or goes on.
func (o *ongoing[K, V]) note(k K, value V) {
	o.mu.Lock()
	defer o.mu.Unlock()

	// An expired problem begins anew, even if nothing has dropped it yet.
	now := time.Now()
	p, isKnown := o.problems[k]
	if !isKnown || now.Sub(p.lastSeen) >= ongoingLimit {
		o.dropOld()
		if len(o.problems) == maxOngoing {
			return
		}
		p.firstSeen = now
	}

	if o.problems == nil {
		o.problems = map[K]problem[V]{}
	}
	o.problems[k] = problem[V]{value: value, firstSeen: p.firstSeen, lastSeen: now}
}

// end records that a problem is over, if there was one.
func (o *ongoing[K, V]) end(k K) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.problems, k)
}

// pruneAndList drops the expired problems, and returns the others, the oldest
// first.
func (o *ongoing[K, V]) pruneAndList() []problem[V] {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropOld()
	return slices.SortedFunc(maps.Values(o.problems), func(a, b problem[V]) int {
		return a.firstSeen.Compare(b.firstSeen)
	})
}

// dropOld removes the problems that have not been seen for ongoingLimit. The
// caller holds mu.
func (o *ongoing[K, V]) dropOld() {
	maps.DeleteFunc(o.problems, func(_ K, p problem[V]) bool {
		return time.Since(p.lastSeen) >= ongoingLimit
	})
}
