package finalizer

import (
	"context"
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/resourcekey"
)

// TermBegins implements controller.TermListener. It records the objects that
// earlier terms may have reconciled.
func (f *Finalizer) TermBegins(_ context.Context, t *controller.Term) {
	for _, k := range f.core.ObjectKeys() {
		if !t.Has(k) {
			continue
		}
		if object := f.core.Object(k); object != nil && f.isOn(object) {
			f.setRecord(k, record{object: object})
		}
	}
}

// TermCloses implements controller.TermListener. It runs the clean-ups that no
// other process could find.
func (f *Finalizer) TermCloses(ctx context.Context, t *controller.Term) {
	keys := slices.DeleteFunc(f.keysWhere(t.Has), func(k controller.Key) bool {
		return !f.isUnprotected(k)
	})
	t.Finish(ctx, keys, f.isUnprotected)
}

// TermEnded implements controller.TermListener. It drops the records, and
// reports the lost clean-ups.
func (f *Finalizer) TermEnded(t *controller.Term) {
	var lost []controller.Key
	for _, k := range f.keysWhere(t.Has) {
		rec, _ := f.recordOf(k)

		// After the loss of a Lease, an object may be gone because the next leader
		// has cleaned it up. Then only those count that were unprotected before.
		certain := t.Closed() || !rec.unprotected.IsZero()
		if certain && f.isUnprotected(k) {
			lost = append(lost, k)
		}
		f.dropRecord(k)
	}

	if len(lost) > 0 {
		f.options.OnLost(lost, nil)
	}
}

// enqueueUnprotected queues the keys whose objects may have gone without an event.
func (f *Finalizer) enqueueUnprotected() {
	for _, k := range f.keysWhere(f.isUnprotected) {
		f.enqueue(k, 0)
	}
}

// isUnprotected reports whether the object of a record needs a clean-up that no
// finalizer guarantees.
func (f *Finalizer) isUnprotected(k controller.Key) bool {
	rec, exists := f.recordOf(k)
	if !exists || rec.cleanup == done {
		return false
	}

	// While the stores lack the namespace, the absence of the object means
	// nothing, and only the record can tell.
	var current *wire.Object
	isKnown := f.core.WithNamespace(k, func() { current = f.newestObject(k) })
	if !isKnown {
		return !rec.unprotected.IsZero()
	}

	if !isSameObject(rec.object, current) {
		return true
	}
	return current.Deleting() && !f.isOn(current)
}

// OwesCleanup reports whether the wrapper remembers an object, and has not
// completed its clean-up.
func (f *Finalizer) OwesCleanup(k controller.Key, object *wire.Object) bool {
	rec, exists := f.recordOf(k)
	if !exists || rec.cleanup == done {
		return false
	}
	return isSameObject(rec.object, object)
}

// IsDue reports whether the caches show that a key needs a clean-up.
func (f *Finalizer) IsDue(k controller.Key) bool {
	if f.isUnprotected(k) {
		return true
	}

	current := f.newestObject(k)
	if current == nil || !current.Deleting() {
		return false
	}

	rec, known := f.recordOf(k)
	isDone := known && rec.cleanup == done && isSameObject(rec.object, current)
	return !isDone && f.isOn(current)
}

// TerminatingKeys returns the keys of the objects that terminate and wait for
// their clean-up, sorted.
func (f *Finalizer) TerminatingKeys() []controller.Key {
	f.mu.Lock()
	sources := f.sources
	f.mu.Unlock()

	// Unselected objects may have the finalizer too. The selected ones are found
	// twice, which Compact undoes below.
	keys := f.core.ObjectKeys()
	for _, s := range sources {
		if s.whole == nil {
			continue
		}
		for object := range s.whole.Store().All() {
			k := controller.Key{Resource: s.selection.Kind().String(), Key: object.Key()}
			if f.core.Covers(k) {
				keys = append(keys, k)
			}
		}
	}

	keys = slices.DeleteFunc(keys, func(k controller.Key) bool {
		return !f.IsDue(k) || f.isUnprotected(k)
	})
	slices.SortFunc(keys, resourcekey.Compare)
	return slices.Compact(keys)
}

// newestObject returns the selected object of a key, or else the metadata of an
// unselected one, or nil.
func (f *Finalizer) newestObject(k controller.Key) *wire.Object {
	if object := f.core.Object(k); object != nil {
		return object
	}
	return f.sourceOf(k).unselectedObject(k.Key)
}
