package finalizer

import (
	"errors"

	"github.com/gocampus/hark/internal/controller"
)

// The namespaces that a controller watches can change while it runs. They enter
// and leave its scope in parts, each a namespace or a shard. This file keeps
// the Finalizer's records of objects in step with them.

// PartOpened implements controller.ScopeListener. As at the beginning of a term,
// it records the objects that may have been reconciled. It also queues the keys
// with records, because their objects may have gone meanwhile.
func (f *Finalizer) PartOpened(p controller.Part) {
	for _, k := range f.keysIn(p) {
		if f.core.Object(k) == nil {
			f.enqueue(k)
		}
	}

	for k, object := range p.Objects() {
		if f.core.WorksOn(k) && f.isOn(object) {
			f.addRecord(k, record{object: object})
		}
	}
}

// PartLeft implements controller.ScopeListener. The objects keep the finalizer,
// as those that leave a selector do. But nothing watches them any more, so it
// reports them.
func (f *Finalizer) PartLeft(p controller.Part) {
	var left, lost []controller.Key
	for _, k := range f.keysIn(p) {
		// Keep the record if the part has entered the scope again. The same goes for
		// a running key: its reconcile holds the part in the caches, so PartLeft is
		// called again if the part leaves afterwards.
		if f.core.Covers(k) || f.core.IsRunning(k) {
			continue
		}

		rec, exists := f.recordOf(k)
		f.dropRecord(k)
		switch {
		case !exists:
		// The record was dropped meanwhile.
		case rec.cleanup == done && !f.isOn(rec.object):
			// Nothing is left to do for the object.
		case rec.cleanup != done && !rec.unprotectedSince.IsZero():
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

// errLeftScope is the reason that PartLeft passes to Options.OnLost.
var errLeftScope = errors.New("its namespace is no longer watched")
