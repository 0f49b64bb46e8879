package service

import (
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
)

// Transform computes the new object from a copy of the current one. Both have the
// target's kind. It is called again after a conflict.
type Transform func(current runtime.Object) (runtime.Object, error)

// Update changes an object, or the part that the target's subresource covers. If
// the new object has a resourceVersion, it must be the current one. An update
// without changes makes no new version.
func (s *Service) Update(t Target, change Transform, o WriteOptions) (*object.Version, error) {
	for {
		record := s.store.Get(t.Kind.StorageName(), t.Key())
		if record == nil {
			return nil, t.notFoundError()
		}
		version, err := s.tryUpdate(t, record, change, o)
		if !errors.Is(err, mvcc.ErrConflict) {
			return version, err
		}
	}
}

// Replace replaces an object with the client's version. If that has a UID, it
// must be the current one.
func (s *Service) Replace(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	deduplicateOwners(metadataOf(obj), o)
	return s.Update(t, func(current runtime.Object) (runtime.Object, error) {
		return obj.DeepCopyObject(),
			t.checkUID(metadataOf(obj).GetUID(), metadataOf(current).GetUID())
	}, o)
}

// Put is like Replace, but for some kinds it creates a missing object; created
// reports that.
func (s *Service) Put(
	t Target, obj runtime.Object, o WriteOptions,
) (version *object.Version, created bool, err error) {
	for {
		version, err = s.Replace(t, obj, o)
		if t.Subresource != "" || !t.Kind.CreatedByUpdate() || !apierrors.IsNotFound(err) {
			return version, false, err
		}

		if err := t.checkUID(metadataOf(obj).GetUID(), ""); err != nil {
			return nil, false, err
		}
		version, err = s.createMissing(t, obj.DeepCopyObject(), o)
		if !apierrors.IsAlreadyExists(err) {
			return version, true, err
		}
	}
}

// createMissing creates the object of an update or apply. Unlike Create, it
// accepts any resourceVersion. A dry run returns that version.
func (s *Service) createMissing(
	t Target, obj runtime.Object, o WriteOptions,
) (*object.Version, error) {
	if !o.DryRun {
		metadataOf(obj).SetResourceVersion("")
	}
	return s.Create(t, obj, o)
}

// tryUpdate makes one attempt. mvcc.ErrConflict asks for a retry.
//
// The steps have the order of k8s.io/apiserver. Defaults and managedFields come
// first, in the version of the request. Then the server restores and sets its
// own fields, and validates.
func (s *Service) tryUpdate(
	t Target, record *Record, change Transform, o WriteOptions,
) (*object.Version, error) {
	old, err := record.Value.ConvertTo(t.Kind)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	next, err := change(old.Copy())
	if err != nil {
		return nil, err
	}
	if err := setOrCheckNamespace(t, metadataOf(next)); err != nil {
		return nil, err
	}

	next, err = s.defaultAndTrack(t, old, next, o)
	if err != nil {
		return nil, err
	}
	o.tracked = true
	deduplicateOwners(metadataOf(next), o)

	if err := s.prepareUpdate(t, next, old); err != nil {
		return nil, err
	}
	if err := validateUpdate(t, next, old); err != nil {
		return nil, err
	}
	restoreManagedFieldTimes(old, next)

	// An update that removes the last finalizer completes the deletion.
	if isReadyForRemoval(metadataOf(next)) && !waitsForContentDeletion(next) {
		return s.removeRecord(t, record, object.New(t.Kind, next), o.DryRun)
	}
	return s.storeIfChanged(t, record, next, o.DryRun)
}

// prepareUpdate restores the fields that the request cannot change, and sets
// those of the server.
func (s *Service) prepareUpdate(t Target, next runtime.Object, old *object.Version) error {
	m := metadataOf(next)
	err := t.checkResourceVersion(m.GetResourceVersion(), old.Meta().GetResourceVersion())
	if err != nil {
		return err
	}

	m.SetResourceVersion(old.Meta().GetResourceVersion())
	restoreReadOnlyFields(t, next, old.Copy())
	restoreSystemMetadata(m, old.Meta())
	if !t.Kind.Custom {
		// Set the defaults again, because some depend on the restored fields.
		applyDefaults(t.Kind, next)
	}

	if t.Subresource == "" {
		if err := prepareKindForUpdate(t, next, old.Object()); err != nil {
			return err
		}
		s.beforeStore(next, old.Object())
	}

	if t.affectsGeneration() && specChanged(t.Kind, next, old.Object()) {
		m.SetGeneration(old.Meta().GetGeneration() + 1)
	}
	return nil
}

// checkUID checks the UID of a replacement, if it has one.
func (t Target) checkUID(sent, current types.UID) error {
	if sent == "" || sent == current {
		return nil
	}
	return t.conflictError(fmt.Errorf(
		"StorageError: invalid object, Code: 4, Key: /registry/%s/%s, "+
			"ResourceVersion: 0, AdditionalErrorMsg: "+
			"Precondition failed: UID in precondition: %v, UID in object meta: %v",
		t.Kind.Plural, t.Key(), sent, current))
}

// checkResourceVersion checks the resourceVersion of an update.
func (t Target) checkResourceVersion(sent, current string) error {
	switch unconditional := sent == "" || sent == "0"; {
	case unconditional && t.Kind.UpdateNeedsVersion():
		errs := field.ErrorList{
			field.Invalid(
				metadataPath.Child("resourceVersion"), 0, "must be specified for an update"),
		}

		// A real server names the resource here, in place of the kind.
		return apierrors.NewInvalid(
			schema.GroupKind{Group: t.Kind.GVK.Group, Kind: t.Kind.Plural}, t.Name, errs)
	case !unconditional && sent != current:
		return t.conflictError(ErrModified)
	}
	return nil
}

// Touch gives an object a new resourceVersion, even if change leaves it as it is.
func (s *Service) Touch(t Target, change func(metav1.Object)) error {
	record := s.store.Get(t.Kind.StorageName(), t.Key())
	if record == nil {
		return t.notFoundError()
	}

	changed := record.Value.Copy()
	change(changed.(metav1.Object))
	const dryRun = false
	_, err := s.commitUpdate(t, record, object.New(record.Value.Kind(), changed), dryRun)
	return err
}
