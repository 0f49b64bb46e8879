package dash

import (
	"container/list"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/watch"
)

// This file bounds the memory of a recorder, which remembers the runs
// (reconciles) of one controller. Two things would otherwise pile up. The
// histories of deleted objects are dropped by a periodic sweep. The old and new
// versions of changed objects, which are kept to show diffs, are dropped by
// keptVersions when they exceed a number of bytes.

const (
	// sweepInterval is the least time between two sweeps. A sweep is a call of
	// forgetDeleted, which recorder.takeSamples makes.
	sweepInterval = time.Minute

	// keepDeleted is how long the history of a deleted object is kept, counted
	// from the sweep that first finds the object gone.
	keepDeleted = time.Hour

	// maxDeleted is how many histories of deleted objects a sweep keeps, in
	// addition to those that it is the first to find gone.
	maxDeleted = 100
)

// forgetDeleted drops the histories of deleted objects that are too old or too
// many. The first sweep that finds an object gone only sets goneSince in its
// history. So a user has at least until the next sweep to look at the last
// runs, even if many objects were deleted at once.
//
// Independently of sweeps, touchHistory may drop any history when the recorder
// exceeds maxFailed or maxOthers.
func (r *recorder) forgetDeleted(now time.Time) {
	gone := r.goneKeys()

	r.mu.Lock()
	defer r.mu.Unlock()

	var candidates []watch.Key
	for k, history := range r.keys {
		switch {
		case !gone.Has(k):
			history.goneSince = time.Time{}
		case history.goneSince.IsZero():
			history.goneSince = now
		default:
			candidates = append(candidates, k)
		}
	}

	// Sort from the newest deletion to the oldest, so that the newest are kept.
	slices.SortFunc(candidates, func(a, b watch.Key) int {
		return r.keys[b].goneSince.Compare(r.keys[a].goneSince)
	})
	for i, k := range candidates {
		if i >= maxDeleted || now.Sub(r.keys[k].goneSince) >= keepDeleted {
			r.forgetHistory(k)
		}
	}
}

// goneKeys returns the remembered keys for which the controller has neither an
// object in its cache nor work in its queue. The caller must not hold mu.
func (r *recorder) goneKeys() sets.Set[watch.Key] {
	r.mu.Lock()
	gone := sets.KeySet(r.keys)
	r.mu.Unlock()

	// Ask the controller without holding mu, which workers need for every run.
	maps.DeleteFunc(gone, func(k watch.Key, _ sets.Empty) bool {
		_, exists := r.controller.Object(k)
		return exists
	})
	if len(gone) == 0 {
		// Avoid the call of Keys, which copies the whole queue.
		return nil
	}

	// The reconcile of a deletion may still be waiting or failing.
	for _, k := range r.controller.Keys() {
		gone.Delete(k.Key)
	}
	return gone
}

// forgetHistory drops the history of a key, and releases the objects in its
// causes. The key must be in r.keys. The caller holds mu.
func (r *recorder) forgetHistory(k watch.Key) {
	history := r.keys[k]
	history.list.Remove(history.element)
	delete(r.keys, k)

	for _, run := range history.runs {
		r.runVersions.release(run.causes...)
	}
	for _, c := range history.unreconciled {
		r.droppedVersions.release(c.runCause)
	}
}

// The terms of versionsLimit, in bytes.
const (
	versionBytesPerKey = 8 << 10
	minVersionBytes    = 2 << 20
	maxVersionBytes    = 16 << 20
)

// versionsLimit returns the limit of r.runVersions in bytes. It allows
// versionBytesPerKey for each remembered key, but stays between minVersionBytes
// and maxVersionBytes. These two bounds are for the whole dashboard, so each
// controller gets an equal share of them. The caller holds mu.
func (r *recorder) versionsLimit() int {
	controllers := int(r.board.numControllers.Load())
	return min(
		max(len(r.keys)*versionBytesPerKey, minVersionBytes/controllers),
		maxVersionBytes/controllers)
}

// keptVersions limits the memory that causes take with the old and new versions
// of their objects (runCause.versions). It takes the versions away from the
// oldest causes first. If that happens before causeDocument has compared them,
// the cause is shown without a diff and without an author.
//
// A cause whose versions have been compared stays in the list and keeps its
// size, because it then holds the diff in their place. recorder.mu guards a
// keptVersions.
type keptVersions struct {
	causes list.List // of *runCause, the oldest first
	bytes  int       // the sum of runCause.bytes and causeOverhead over causes
}

// causeOverhead is the estimated size of a cause without its versions, in
// bytes.
const causeOverhead = 512

// add starts to account for the versions of c, if it has any. It then releases
// the oldest causes until at most limit bytes are left. c itself stays, even if
// it alone exceeds the limit.
func (v *keptVersions) add(c *runCause, limit int) {
	if c.versions == nil {
		return
	}

	c.element = v.causes.PushBack(c)
	v.bytes += c.bytes + causeOverhead
	for v.bytes > limit && v.causes.Len() > 1 {
		v.release(v.causes.Front().Value.(*runCause))
	}
}

// release drops the versions of causes, and stops accounting for them. It skips
// causes that were never added, or have been released already.
func (v *keptVersions) release(causes ...*runCause) {
	for _, c := range causes {
		if c.element == nil {
			continue
		}
		v.causes.Remove(c.element)
		v.bytes -= c.bytes + causeOverhead
		c.element = nil
		c.versions = nil
	}
}
