package keystate

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/support/resourcekey"
)

// This file is about the keys that have no object. No store leads to them, and no
// deletion will ever remove them.

// WithoutObject returns the keys of a part that are dropped, or whose last
// reconcile has left work although they had no object. They are sorted.
func (t *Table[R, S]) WithoutObject(p resourcekey.Part) []Key { return t.withoutObject.In(p) }

// MarkDropped records that the object of a key has left the store without being
// deleted, although its namespace is still watched.
func (t *Table[R, S]) MarkDropped(k Key) {
	t.update(k, func(r *record[R, S]) { r.isDropped = true })
}

// TakeDropped undoes MarkDropped, and returns true if the key was dropped.
func (t *Table[R, S]) TakeDropped(k Key) (wasDropped bool) {
	t.update(k, func(r *record[R, S]) {
		wasDropped = r.isDropped
		r.isDropped = false
	})
	return wasDropped
}

// These limit the parked keys without an object. They would otherwise pile up,
// because a change that wakes them may never come. Their names may be of any
// length, because the API server does not validate the name of an owner.
const (
	maxParked      = 1000
	maxParkedBytes = 1 << 20
)

// Wake records that another reconcile of a key has been requested, so that Park
// does not evict the key before then.
func (t *Table[R, S]) Wake(k Key) {
	// A key without a record is neither running nor unfinished.
	if r := t.records[k]; r != nil {
		r.isWoken = true
	}
}

// Park records that the reconcile that has just ended has failed for good, for a key
// without an object. To make room, it may evict keys that were parked earlier. The
// caller must drop what else it knows about their failures.
func (t *Table[R, S]) Park(k Key) (evicted []Key) {
	unlist := func(k Key) {
		t.unlistParked(k)
		if t.evict(k) {
			evicted = append(evicted, k)
		}
	}

	// The longest keys go first, so that a few of them displace no ordinary ones.
	byLength := func(a, b Key) int { return lengthOf(a) - lengthOf(b) }
	for totalLength(t.parked) > t.parkedLimit.bytes {
		unlist(slices.MaxFunc(t.parked, byLength))
	}
	if len(t.parked) == t.parkedLimit.keys {
		unlist(t.parked[0])
	}

	t.parked = append(t.parked, k)
	return evicted
}

func (t *Table[R, S]) unlistParked(k Key) {
	t.parked = slices.DeleteFunc(t.parked, func(other Key) bool { return other == k })
}

// evict drops what the last reconcile of a parked key has left, and returns true.
// It leaves alone a key that runs again, because that needs its state, and returns
// to the list if it is parked once more. Unlike Forget, it keeps the key's waits and
// expected events, so it can never cancel a reconcile.
func (t *Table[R, S]) evict(k Key) (isEvicted bool) {
	t.update(k, func(r *record[R, S]) {
		runsAgain := r.isWoken || r.run != nil
		isEvicted = r.isUnfinished && !runsAgain
		if isEvicted {
			r.isUnfinished = false
			r.refusedSince = time.Time{}
		}
	})
	return isEvicted
}

// lengthOf returns the bytes of a key's namespace and name.
func lengthOf(k Key) int { return len(k.Namespace) + len(k.Name) }

// totalLength returns the sum of lengthOf over keys.
func totalLength(keys []Key) (total int) {
	for _, k := range keys {
		total += lengthOf(k)
	}
	return total
}
