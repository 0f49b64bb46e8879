package apply

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
)

// Seen is what a reconcile has seen of a child. Its configuration may be computed
// from that, as when it carries a password over, or generates one for a new child.
type Seen struct {
	// Reads has an element for each Go type in which the reconcile has seen the child.
	Reads []Read

	// IsOnlyListed says that the reconcile has listed the kind, but has not asked for
	// the child by its name.
	IsOnlyListed bool

	// SelectedLabels are the labels that decide whether the cache has the child.
	SelectedLabels []string
}

// A Read is a state of a child, of which a reconcile has seen the fields of a Go type.
type Read struct {
	Child  *wire.Object // nil if it was not found
	GoType reflect.Type
}

// after returns what a reconcile has seen once it has written a state.
func (s Seen) after(written *wire.Object) Seen {
	s.Reads = slices.Clone(s.Reads)
	for i := range s.Reads {
		s.Reads[i].Child = written
	}
	return s
}

// formToCheck returns the form in which checkReads needs a new state.
func (s Seen) formToCheck() listwatch.Options {
	if slices.ContainsFunc(s.Reads, func(r Read) bool { return r.Child != nil }) {
		return wholeObject
	}
	return metadataOnly
}

// startFromReads replaces the cached state of the child if that is of no use to checkReads.
func (w *write) startFromReads(ctx context.Context) error {
	for _, read := range w.seen.Reads {
		switch {
		case read.Child == nil:
		case w.child == nil && w.owner.Controls(read.Child):
			// The reconcile may have applied a child that is outside of the selector.
			w.child = read.Child
		case w.child == nil || w.child.Version() == read.Child.Version():
		case read.GoType != w.goType || !hasManagedFields(w.child):
			// The cache lacks some of the fields that were read, or which of them are atomic.
			return w.advance(w.fetch(ctx, wholeObject))
		}
	}
	return nil
}

// checkReads returns a conflict if the reconcile might compute another configuration
// from the present state of the child. If that state is hidden from the cache, it first
// calls restoreSelectedLabels.
func (w *write) checkReads(ctx context.Context) error {
	for _, read := range w.seen.Reads {
		switch {
		case read.Child == nil && w.child == nil:
			continue
		case read.Child == nil:
			return cmp.Or(w.restoreSelectedLabels(ctx),
				w.conflict("this reconcile has not found the child: it is new or outside of the selector, or the read has failed"))
		case w.child == nil || w.child.UID() != read.Child.UID():
			return w.conflict("the child has been deleted since this reconcile read it")
		case w.child.Version() == read.Child.Version():
			continue
		}

		if err := w.checkFields(read); err != nil {
			return err
		}
	}
	return nil
}

// restoreSelectedLabels brings back a child that has left the selector of the cache.
// Otherwise no later reconcile would find it either, and the conflicts would never end.
func (w *write) restoreSelectedLabels(ctx context.Context) error {
	restored := w.config.labels()
	maps.DeleteFunc(restored, func(name, want string) bool {
		value, exists := w.child.Label(name)
		return exists && value == want || !slices.Contains(w.seen.SelectedLabels, name)
	})
	if len(restored) == 0 || !w.owner.Controls(w.child) {
		return nil
	}

	labels := maps.Collect(w.child.Labels().All)
	maps.Copy(labels, restored)
	return w.advance(w.replace(ctx, w.child, map[string]any{"/metadata/labels": labels}))
}

// checkFields returns a conflict if the apply would set or remove a field that has
// changed since a read.
func (w *write) checkFields(read Read) error {
	before, err := fieldsAs(w.kind, read.Child, read.GoType)
	if err != nil {
		return err
	}
	now, err := fieldsAs(w.kind, w.child, read.GoType)
	if err != nil {
		return err
	}
	owners, err := ownersOf(w.child, w.manager)
	if err != nil {
		return err
	}

	// Who controls the child is judged on the newest state alone.
	withoutOwners := func(metadata map[string]any) { delete(metadata, "ownerReferences") }
	change := change{withMetadata(before, withoutOwners), withMetadata(now, withoutOwners), owners.own, owners.all()}
	if change.touches(w.config.fields) {
		return w.conflict("a field of the configuration has changed since this reconcile read the child")
	}
	return nil
}

// A change is one place in two states of an object.
type change struct {
	before, now any

	// own holds the manager's fields below the place, and all those of every manager.
	own, all *fieldpath.Set
}

// touches reports whether the change concerns a field of a map that the configuration
// sets, or that it has dropped.
func (c change) touches(given map[string]any) bool {
	names := slices.Collect(maps.Keys(given))
	for _, e := range elementsOf(c.own) {
		if e.FieldName != nil && given[*e.FieldName] == nil {
			names = append(names, *e.FieldName)
		}
	}

	return slices.ContainsFunc(names, func(name string) bool {
		at := fieldpath.FieldNameElement(name)
		below := change{fieldOf(c.before, name), fieldOf(c.now, name), c.own.WithPrefix(at), c.all.WithPrefix(at)}

		// A list is one field. So is a map that may be atomic, because nobody owns a part of it.
		fields, isMap := given[name].(map[string]any)
		if isMap && (!below.all.Empty() || name == "metadata") {
			return below.touches(fields)
		}
		return !reflect.DeepEqual(below.before, below.now)
	})
}
