package apply

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// The server removes a field that a configuration has dropped only if no other manager owns
// it. And if an apply sets a field to the value that it has already, the earlier owner keeps
// the field too. Another applier gives it up when it drops the field itself, but a writer that
// has used a create, an update or a patch never does. For example, a variable that an earlier
// version of the program has set with CreateOrUpdate could never be removed.
//
// So after each apply, this file removes the applied fields from the managedFields of such
// writers. It changes owners, and never values.

// takeOver follows a successful apply, and returns the result of the whole write.
func (w *write) takeOver(ctx context.Context) (*wire.Object, error) {
	applied := w.child
	taken, err := w.takeOverIn(ctx, applied)

	// A conflict is likely, because the child's own controller reacts to the apply at once, as
	// when it writes the status of a Deployment. Another apply could provoke another such write,
	// so only the takeover is repeated.
	for attempt := 1; apierrors.IsConflict(err) && attempt < maxAttempts; attempt++ {
		present, fetchErr := w.fetch(ctx, metadataOnly)
		if fetchErr != nil {
			return nil, fetchErr
		}
		if present == nil || present.UID() != applied.UID() || !w.owner.Controls(present) {
			return nil, err
		}

		// The caller remembers the result as a state that needs no write. Somebody may have
		// edited the newer state, so the result is the response to the apply.
		taken = applied
		_, err = w.takeOverIn(ctx, present)
	}

	if err != nil {
		return nil, err
	}
	return taken, nil
}

// takeOverIn takes the fields over in one state of the child. A detached child loses its owner
// reference only afterwards, because isCreator looks at who has written that reference.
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

		// The creator also owns the defaults that the server has added to its request.
		if w.isCreator(e, owners.own) {
			remove(e.set, possibleDefaults(e.set, owners.own, w.config.specName()))
		}
		remove(e.set, owners.own)
	}
	return w.setOwners(ctx, child, owners)
}

// needsTakeover reports whether an entry must give up fields.
func (o *fieldOwners) needsTakeover() bool { return slices.ContainsFunc(o.entries, o.mustGiveUp) }

// mustGiveUp reports whether an entry is that of a create, an update or a patch, and shares a
// field with the manager.
func (o *fieldOwners) mustGiveUp(e entry) bool {
	return e.isUpdate() && !e.set.Intersection(o.own).Empty()
}

// isCreator reports whether an entry is that of the request which has created the child, or of
// an update by this controller. managedFields do not record who has created an object, so that
// has to be inferred.
func (w *write) isCreator(e entry, own *fieldpath.Set) bool {
	// In a custom resource, the field spec itself belongs to the writer that first set it.
	spec := pathOf(w.config.specName())
	hasCreatedSpec := e.set.Has(spec)

	// A built-in kind always has a spec, so nobody owns that field. There the creator is the one
	// who has written both the owner reference and some of the fields that the manager applies
	// in the spec. The reference alone is not enough, because an admin may have added it to hand
	// the child over, and must not lose the ownership of other settings for that.
	reference := append(pathOf("metadata", "ownerReferences"), fieldpath.KeyElementByFields("uid", w.owner.Object.UID()))
	sharesSpec := !setBelow(e.set.Intersection(own), spec).Empty()
	hasWrittenBoth := e.set.Has(reference) && sharesSpec

	return hasCreatedSpec || hasWrittenBoth || e.Manager == w.manager
}

// possibleDefaults returns those of a creator's fields that the server may have added as
// defaults. If the creator kept them, a probe that the configuration drops would lose its
// handler, but keep its default timeout, and the server would refuse that.
//
// managedFields do not tell a default from a value that the creator has sent. So the result has
// all its fields in the spec, except those in list items that the manager has not applied, such
// as a sidecar.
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
