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

const (
	// sweepInterval is the time between two sweeps, which call forgetDeleted.
	sweepInterval = time.Minute

	// keepDeleted is the time after which a sweep drops the history of a deleted
	// object.
	keepDeleted = time.Hour

	// maxDeleted is how many such histories a sweep keeps, not counting those
	// that it has only just marked.
	maxDeleted = 100
)

// forgetDeleted drops the histories of deleted objects that are too old or too
// many. The first sweep that misses an object only marks its history, so that
// it can still be seen until the next one.
//
// Apart from sweeps, any history may be displaced when the recorder exceeds
// maxFailed or maxOthers.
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

// versionsLimit returns the limit of runVersions in bytes. It grows with the
// number of remembered keys, between a floor and a ceiling. Those two are for
// the whole dashboard, so each controller gets an equal share of them. The
// caller holds mu.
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
	causes list.List // of *runCause, the oldest first
	bytes  int       // of those causes, with their versions
}

// causeOverhead is the size of a cause without its versions, in bytes.
const causeOverhead = 512

// add counts the versions of a cause, and forgets older ones above a limit of
// bytes. The newest cause stays even if it alone exceeds the limit.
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

// release forgets the versions of causes. It skips those that have none, or
// have lost them already.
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
