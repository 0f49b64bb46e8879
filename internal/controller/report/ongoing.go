package report

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// ongoingLimit is how long a problem counts as ongoing after it was last seen.
	ongoingLimit = time.Minute
	// maxOngoing bounds the problems that one ongoing remembers. While it is
	// full, new problems are ignored.
	maxOngoing = 1000
)

// ongoing remembers the current problems of one sort for Reporter.AddStatus,
// such as the keys that keep triggering their own reconciles. K identifies a
// problem, and V describes it. A key may simply stop running, so that nothing
// calls end. A problem therefore also expires if it is not seen for
// ongoingLimit.
//
// The zero value is ready to use. It is safe for concurrent use.
type ongoing[K comparable, V any] struct {
	mu       sync.Mutex
	problems map[K]ongoingProblem[V]
}

// ongoingProblem is the latest description of a problem, and when it was seen.
type ongoingProblem[V any] struct {
	value               V
	firstSeen, lastSeen time.Time
}

// note records that a problem has begun, or goes on. It ignores a new problem
// if there are already maxOngoing.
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
		o.problems = map[K]ongoingProblem[V]{}
	}
	o.problems[k] = ongoingProblem[V]{value: value, firstSeen: p.firstSeen, lastSeen: now}
}

// end records that a problem is over, if there was one.
func (o *ongoing[K, V]) end(k K) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.problems, k)
}

// pruneAndList drops the expired problems, and returns the others, the oldest
// first.
func (o *ongoing[K, V]) pruneAndList() []ongoingProblem[V] {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropOld()
	return slices.SortedFunc(maps.Values(o.problems), func(a, b ongoingProblem[V]) int {
		return a.firstSeen.Compare(b.firstSeen)
	})
}

// dropOld removes the problems that have not been seen for ongoingLimit. The
// caller holds mu.
func (o *ongoing[K, V]) dropOld() {
	maps.DeleteFunc(o.problems, func(_ K, p ongoingProblem[V]) bool {
		return time.Since(p.lastSeen) >= ongoingLimit
	})
}
