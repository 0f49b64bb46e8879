package finalizer

import (
	"errors"
	"slices"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/resourcekey"
)

// PartOpened implements controller.ScopeListener. As at the beginning of a term,
// it records the objects that may have been reconciled. It also queues the keys
// with records, because their objects may have gone meanwhile.
func (f *Finalizer) PartOpened(p controller.Part) {
	for _, k := range f.keysIn(p) {
		if f.core.Object(k) == nil {
			f.enqueue(k, 0)
		}
	}

	for k, object := range p.Objects() {
		if f.core.WorksOn(k) && f.isOn(object) {
			f.addRecord(k, record{object: object})
		}
	}
}

// addRecord is like setRecord, but keeps an earlier record.
func (f *Finalizer) addRecord(k controller.Key, rec record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, exists := f.records.Get(k); !exists {
		f.records.Set(k, rec)
	}
}

// PartLeft implements controller.ScopeListener. The objects keep the finalizer,
// as those that leave a selector do. But nothing watches them any more, so it
// reports them.
func (f *Finalizer) PartLeft(p controller.Part) {
	var left, lost []controller.Key
	for _, k := range f.keysIn(p) {
		// The part may have entered the scope again. And while a key is running,
		// its part does not leave before that reconcile has ended.
		if f.core.Covers(k) || f.core.IsRunning(k) {
			continue
		}

		rec, exists := f.recordOf(k)
		f.dropRecord(k)
		switch {
		case !exists, rec.cleanup == done && !f.isOn(rec.object):
			// Nothing is left to do for the object.
		case rec.cleanup != done && !rec.unprotected.IsZero():
			// Only the record knew that a clean-up was due.
			lost = append(lost, k)
		case f.core.WorksOn(k):
			// The keys of a shard that another process has taken are not reported.
			left = append(left, k)
		}
	}

	if len(lost) > 0 {
		f.options.OnLost(lost, errLeftScope)
	}
	if len(left) > 0 {
		f.options.OnLeftScope(left)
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

var errLeftScope = errors.New("its namespace is no longer watched")
