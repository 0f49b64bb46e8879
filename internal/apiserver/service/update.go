package service

import (
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/internal/apiserver/object"
)

// Transform computes the new object of an update. current is a copy of the
// stored object in the target's API version, which the Transform may change and
// return. If another write changes the object in the meantime, the Transform is
// called again with the newer state.
type Transform func(current runtime.Object) (runtime.Object, error)

// Update changes an object, or the part of it that the target's subresource
// covers. Replacements and patches are built on Update, and differ in their
// Transform.
//
// If the new object has a resourceVersion other than "0", it must be the
// current one, or Update returns a Conflict error. An update that changes
// nothing stores nothing. One that removes the last finalizer of an object that
// is being deleted may remove the object; see isReadyForRemoval.
func (s *Service) Update(t Target, change Transform, o WriteOptions) (v *object.Version, err error) {
	err = s.withNewest(t, func(record *Record) error {
		v, err = s.tryUpdate(t, record, change, o)
		return err
	})
	return v, err
}

// Replace replaces an existing object with obj, by the rules of Update. If obj
// has a UID, it must be that of the existing object.
func (s *Service) Replace(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	deduplicateOwners(metadataOf(obj), o, false /* afterAdmission */)
	return s.Update(t, replaceWith(t, obj), o)
}

// replaceWith returns a Transform that replaces the target with a copy of obj.
// It fails if obj has the UID of another object.
func replaceWith(t Target, obj runtime.Object) Transform {
	return func(current runtime.Object) (runtime.Object, error) {
		if err := t.checkUID(metadataOf(obj).GetUID(), metadataOf(current).GetUID()); err != nil {
			return nil, err
		}
		return obj.DeepCopyObject(), nil
	}
}

// Put implements the HTTP method PUT. It is like Replace, but creates a missing
// object if the kind allows that; see kind.Kind.CreatedByUpdate. If err is nil,
// created reports whether the object is new.
func (s *Service) Put(
	t Target, obj runtime.Object, o WriteOptions,
) (version *object.Version, created bool, err error) {
	mayCreate := t.Subresource == "" && t.Kind.CreatedByUpdate()

	// Start over if another client creates the object in the meantime.
	for {
		version, err = s.Replace(t, obj, o)
		if !mayCreate || !apierrors.IsNotFound(err) {
			return version, false, err
		}

		// A client that sends a UID wants to update an object that no longer
		// exists, so no new one is created. The empty UID stands for the missing
		// object.
		if err := t.checkUID(metadataOf(obj).GetUID(), ""); err != nil {
			return nil, false, err
		}
		version, err = s.createMissing(t, obj.DeepCopyObject(), o)
		if !apierrors.IsAlreadyExists(err) {
			return version, true, err
		}
	}
}

// createMissing creates an object that an update or apply did not find. Such a
// request may carry a resourceVersion, which Create would reject, so it is
// dropped. A dry run skips that check of Create, and returns the
// resourceVersion as the client has sent it.
func (s *Service) createMissing(
	t Target, obj runtime.Object, o WriteOptions,
) (*object.Version, error) {
	if !o.DryRun {
		metadataOf(obj).SetResourceVersion("")
	}
	return s.Create(t, obj, o)
}

// tryUpdate makes one attempt at Update. It returns mvcc.ErrConflict if the
// record is out of date.
//
// The steps have the same order as in k8s.io/apiserver. Defaults and
// managedFields come first, in the API version of the request. Then the server
// restores and sets its own fields, and validates the result.
func (s *Service) tryUpdate(
	t Target, record *Record, change Transform, o WriteOptions,
) (*object.Version, error) {
	old := record.Value.ConvertTo(t.Kind)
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

	// Replace has done this already, but a patch can add duplicates too.
	deduplicateOwners(metadataOf(next), o, true /* afterAdmission */)

	sentVersion := metadataOf(next).GetResourceVersion()
	if err := t.checkResourceVersion(sentVersion, old.Meta().GetResourceVersion()); err != nil {
		return nil, err
	}
	if err := s.prepareUpdate(t, next, old); err != nil {
		return nil, err
	}
	if err := validateUpdate(t, next, old); err != nil {
		return nil, err
	}
	restoreManagedFieldTimes(old, next)

	// If the object is being deleted and has nothing left to wait for, this
	// update completes the deletion. The client gets the updated object, but that
	// state is never stored.
	if isReadyForRemoval(metadataOf(next)) && !waitsForContentDeletion(next) {
		return s.removeUnlessDryRun(t, record, object.New(t.Kind, next), o.DryRun)
	}
	return s.commitIfChanged(t, record, next, o.DryRun)
}

// prepareUpdate restores the fields that the request cannot change, and sets
// those of the server.
func (s *Service) prepareUpdate(t Target, next runtime.Object, old *object.Version) error {
	// An unconditional update has no resourceVersion. It gets the current one, so
	// that it equals the stored object if it changes nothing else.
	m := metadataOf(next)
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

// checkUID returns a conflict, in the words of a real server, if the client
// sent a UID other than the current one.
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

// checkResourceVersion rejects an update that is based on an old
// resourceVersion. It also rejects an unconditional update, which names none,
// if the kind requires one. Most built-in kinds do not.
func (t Target) checkResourceVersion(sent, current string) error {
	switch unconditional := sent == "" || sent == "0"; {
	case unconditional && t.Kind.UpdateNeedsVersion():
		path := metadataPath.Child("resourceVersion")
		errs := field.ErrorList{field.Invalid(path, 0, "must be specified for an update")}

		// A real server names the resource here, in place of the kind.
		resource := schema.GroupKind{Group: t.Kind.GVK.Group, Kind: t.Kind.Plural}
		return apierrors.NewInvalid(resource, t.Name, errs)
	case !unconditional && sent != current:
		return t.conflictError(ErrModified)
	}
	return nil
}

// Touch applies change to an object's metadata, and stores the result under a
// new resourceVersion even if nothing changed. harktest uses it to provoke
// conflicts. Unlike Update, it neither validates nor retries.
func (s *Service) Touch(t Target, change func(metav1.Object)) error {
	record := s.currentRecord(t)
	if record == nil {
		return t.notFoundError()
	}

	changed := record.Value.Copy()
	change(metadataOf(changed))
	return s.commitUpdate(t, record, object.New(record.Value.Kind(), changed))
}
