package dash

import (
	"container/list"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/watch"
)

// This file bounds the memory of a recorder. It drops the histories of deleted
// objects, and the oldest of the object versions that are kept to show diffs.

// A sweep keeps the history of a deleted object for at least sweepInterval, and
// those of the last maxDeleted objects for keepDeleted. The limits maxFailed and
// maxOthers may displace a history sooner.
const (
	sweepInterval = time.Minute
	keepDeleted   = time.Hour
	maxDeleted    = 100
)

// forgetDeleted drops the histories of deleted objects, within the limits
// above. The first sweep that misses an object only marks its history.
func (r *recorder) forgetDeleted(now time.Time) {
	if r.controller.Status().Kind.GVK.Empty() { // the items of a plain pool have no objects
		return
	}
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

	// The most recent deletions go first, because they are the ones to keep.
	slices.SortFunc(candidates, func(a, b watch.Key) int {
		return r.keys[b].goneSince.Compare(r.keys[a].goneSince)
	})
	for i, k := range candidates {
		if i >= maxDeleted || now.Sub(r.keys[k].goneSince) >= keepDeleted {
			r.forgetHistory(k)
		}
	}
}

// goneKeys returns the remembered keys that have neither an object nor work.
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
		return nil
	}

	// The reconcile of a deletion may still be waiting or failing.
	for _, k := range r.controller.Keys() {
		gone.Delete(k.Key)
	}
	return gone
}

// forgetHistory forgets a remembered key. The caller holds mu.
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

// versionsLimit returns the limit of runVersions in bytes. The caller holds mu.
func (r *recorder) versionsLimit() int {
	controllers := int(r.board.numControllers.Load())
	return min(
		max(len(r.keys)*versionBytesPerKey, minVersionBytes/controllers),
		maxVersionBytes/controllers)
}

// keptVersions limits the memory of the old and new objects that runCauses
// hold. A cause that loses them before they were compared is shown without a
// diff. recorder.mu guards it.
type keptVersions struct {
	changes list.List // of *runCause, the oldest first
	bytes   int       // of those changes, with their versions
}

// changeOverhead is the size of a change without its versions, in bytes.
const changeOverhead = 512

// add counts the versions of a change, and forgets older ones above a limit of
// bytes. The newest change stays even if it alone exceeds the limit.
func (v *keptVersions) add(c *runCause, limit int) {
	if c.versions == nil {
		return
	}

	c.element = v.changes.PushBack(c)
	v.bytes += c.bytes + changeOverhead
	for v.bytes > limit && v.changes.Len() > 1 {
		v.release(v.changes.Front().Value.(*runCause))
	}
}

// release forgets the versions of changes.
func (v *keptVersions) release(changes ...*runCause) {
	for _, c := range changes {
		if c.element == nil {
			continue
		}
		v.changes.Remove(c.element)
		v.bytes -= c.bytes + changeOverhead
		c.element = nil
		c.versions = nil
	}
}
