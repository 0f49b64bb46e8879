package finalizer

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/resourcekey"
)

// record is an object that needs a clean-up, or has had it.
type record struct {
	object  *wire.Object
	cleanup progress
	// unprotected is when the object was found to be gone, or to terminate
	// without the finalizer. From then on only this record knows of its clean-up.
	// It is zero before.
	unprotected time.Time
}

// progress says how far the clean-up of an object has got.
type progress uint8

const (
	notBegun progress = iota
	begun
	done
)

func (f *Finalizer) recordOf(k controller.Key) (record, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.records.Get(k)
}

func (f *Finalizer) setRecord(k controller.Key, rec record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.records.Set(k, rec)
}

func (f *Finalizer) dropRecord(k controller.Key) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.records.Delete(k)
}

// addRecord is like setRecord, but keeps an earlier record.
func (f *Finalizer) addRecord(k controller.Key, rec record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, exists := f.records.Get(k); !exists {
		f.records.Set(k, rec)
	}
}

// keysIn returns the keys with records of a part, sorted.
func (f *Finalizer) keysIn(p controller.Part) []controller.Key {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.records.In(p)
}

// keysWhere returns the keys with records that match, sorted.
func (f *Finalizer) keysWhere(matches func(controller.Key) bool) []controller.Key {
	f.mu.Lock()
	var keys []controller.Key
	for k := range f.records.All() {
		keys = append(keys, k)
	}
	f.mu.Unlock()

	// matches is called without the lock, because it may take the lock itself.
	keys = slices.DeleteFunc(keys, func(k controller.Key) bool { return !matches(k) })
	slices.SortFunc(keys, resourcekey.Compare)
	return keys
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

// enqueueUnprotected queues the keys whose objects may have gone without an event.
func (f *Finalizer) enqueueUnprotected() {
	for _, k := range f.keysWhere(f.isUnprotected) {
		f.enqueue(k, 0)
	}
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
