package finalizer

import (
	"context"
	"slices"

	"github.com/gocampus/hark/internal/controller"
)

// The Finalizer keeps records of objects only during a term, that is, while
// this process leads their shard. The next leader finds every object that still
// has the finalizer. It cannot find the unprotected ones, which are gone or are
// terminating without it, so their clean-ups must run before the term ends.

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

		// At a clean end, this process has held the Lease throughout, so nobody else
		// can have done the clean-up. After the loss of a Lease, an object may be
		// gone because the next leader cleaned it up. It then counts as lost only if
		// a reconcile here had already found it unprotected.
		isCertain := t.Closed() || !rec.unprotectedSince.IsZero()
		if isCertain && f.isUnprotected(k) {
			lost = append(lost, k)
		}
		f.dropRecord(k)
	}

	if len(lost) > 0 {
		f.options.OnLost(lost, nil)
	}
}
