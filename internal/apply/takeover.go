package apply

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// If an apply sets a field to the value that it has already, the field's owner keeps it
// too, and so it stays when the configuration drops it. That is right between two
// appliers. But a create, an update or a patch never gives a field up, so this file does
// that for them. It changes owners, and never values.

// takeOver follows a successful apply, and returns the result of the whole write.
func (w *write) takeOver(ctx context.Context) (*wire.Object, error) {
	applied := w.child
	taken, err := w.takeOverIn(ctx, applied)

	// The child's own controller may have answered the apply already. Another apply could
	// lose that race again, so only this step is repeated.
	for attempt := 1; apierrors.IsConflict(err) && attempt < maxAttempts; attempt++ {
		present, fetchErr := w.fetch(ctx, metadataOnly)
		if fetchErr != nil {
			return nil, fetchErr
		}
		if present == nil || present.UID() != applied.UID() || !w.owner.Controls(present) {
			return nil, err
		}

		// The newer state may have drifted, so it must not pass for the result of the apply.
		taken = applied
		_, err = w.takeOverIn(ctx, present)
	}

	if err != nil {
		return nil, err
	}
	return taken, nil
}

// takeOverIn takes the fields over in one state of the child. The owner reference goes
// last, because it shows who has created the child.
func (w *write) takeOverIn(ctx context.Context, child *wire.Object) (*wire.Object, error) {
	child, err := w.takeFields(ctx, child)
	if err != nil {
		return nil, err
	}
	return w.detach(ctx, child)
}

// takeFields makes the manager the only owner of its fields, apart from other appliers.
func (w *write) takeFields(ctx context.Context, child *wire.Object) (*wire.Object, error) {
	owners, err := ownersOf(child, w.manager)
	if err != nil || !owners.needsTakeover() {
		return child, err
	}

	for _, e := range owners.entries {
		if !owners.mustGiveUp(e) {
			continue
		}
		if w.isCreator(e, owners.own) {
			remove(e.set, possibleDefaults(e.set, owners.own, w.config.specName()))
		}
		remove(e.set, owners.own)
	}
	return w.setOwners(ctx, child, owners)
}

// needsTakeover reports whether an entry must give up fields.
func (o *fieldOwners) needsTakeover() bool { return slices.ContainsFunc(o.entries, o.mustGiveUp) }

// mustGiveUp reports whether an entry would keep one of the manager's fields for ever.
func (o *fieldOwners) mustGiveUp(e entry) bool {
	return e.isUpdate() && !e.set.Intersection(o.own).Empty()
}

// isCreator reports whether an entry stands for the creation of the child, or for an update
// by this controller. managedFields do not say so. But in a custom resource, the creator owns
// the spec itself. Elsewhere it has set the owner reference together with some of the
// manager's spec, unlike an admin who has only handed the child over. A label proves nothing.
func (w *write) isCreator(e entry, own *fieldpath.Set) bool {
	spec := pathOf(w.config.specName())
	reference := append(pathOf("metadata", "ownerReferences"), fieldpath.KeyElementByFields("uid", w.owner.Object.UID()))
	sharesSpec := !setBelow(e.set.Intersection(own), spec).Empty()
	hasCreated := e.set.Has(spec) || (e.set.Has(reference) && sharesSpec)
	return hasCreated || e.Manager == w.manager
}

// possibleDefaults returns those of a creator's fields that the server may have added.
// They would keep half of a struct alive, such as a probe without its handler. They
// cannot be told from the creator's own values, so they are all fields of the spec,
// except those in list items that the manager has not applied.
func possibleDefaults(created, own *fieldpath.Set, specName string) *fieldpath.Set {
	isInForeignItem := func(path fieldpath.Path) bool {
		for i, e := range path {
			if e.FieldName == nil && !own.Has(path[:i+1]) {
				return true
			}
		}
		return false
	}

	defaults := fieldpath.NewSet()
	for path := range created.All() {
		if path[0].Equals(fieldpath.FieldNameElement(specName)) && !isInForeignItem(path) {
			defaults.Insert(path)
		}
	}
	return defaults
}
