package service

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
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

// storeIfChanged replaces a record with an object of the target's kind, unless
// the stored form stays the same. That form includes the version in which a
// custom resource is stored.
func (s *Service) storeIfChanged(
	t Target, record *Record, next runtime.Object, dryRun bool,
) (*object.Version, error) {
	version, err := toStoredVersion(t.Kind, next)
	if err != nil {
		return nil, err
	}

	if isNoOpUpdate(record.Value, version) {
		return record.Value, nil
	}
	return s.commitUpdate(t, record, version, dryRun)
}

// checkEncodable rejects objects that cannot be encoded. A stored one would
// break every list of its kind.
func checkEncodable(v *object.Version) error {
	if err := v.CheckEncodable(); err != nil {
		return BadRequest("%s cannot be encoded: %v", v.Kind().GVK.Kind, err)
	}
	return nil
}

// commitUpdate commits a new version of a record.
func (s *Service) commitUpdate(
	t Target, record *Record, version *object.Version, dryRun bool,
) (*object.Version, error) {
	if err := checkEncodable(version); err != nil {
		return nil, err
	}
	if dryRun {
		return version, nil
	}

	err := s.commit(t, storeChange{
		Resource: t.Kind.StorageName(),
		Key:      t.Key(),
		Expect:   record.Version,
		Value:    version,
	})
	if err != nil {
		return nil, err
	}
	return version, nil
}

// isReadyForRemoval reports whether an object that is being deleted can be
// removed.
func isReadyForRemoval(m metav1.Object) bool {
	grace := m.GetDeletionGracePeriodSeconds()
	return m.GetDeletionTimestamp() != nil && len(m.GetFinalizers()) == 0 &&
		(grace == nil || *grace == 0)
}

// isNoOpUpdate reports whether a new version changes nothing. Both versions
// still have the old resourceVersion.
func isNoOpUpdate(old, next *object.Version) bool {
	k := old.Kind()

	// Compare the stored form, as a real server does.
	if k.HasProtobuf() {
		a, errA := old.Protobuf(k)
		b, errB := next.UncachedProtobuf()
		return errA == nil && errB == nil && bytes.Equal(a, b)
	}
	return equality.Semantic.DeepEqual(old.Object(), next.Object())
}

// restoreManagedFieldTimes restores the times of managedFields if nothing else
// in the object has changed, so that the write makes no new version.
func restoreManagedFieldTimes(old *object.Version, next runtime.Object) {
	m := metadataOf(next)
	before, after := old.Meta().GetManagedFields(), m.GetManagedFields()
	sameButForTime := func(a, b metav1.ManagedFieldsEntry) bool {
		a.Time = nil
		b.Time = nil
		return equality.Semantic.DeepEqual(a, b)
	}
	if len(after) == 0 || !slices.EqualFunc(before, after, sameButForTime) {
		return
	}

	restored := next.DeepCopyObject()
	metadataOf(restored).SetManagedFields(before)
	if isNoOpUpdate(old, object.New(old.Kind(), restored)) {
		m.SetManagedFields(before)
	}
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

// affectsGeneration reports whether an update of the target can increase the
// generation.
func (t Target) affectsGeneration() bool {
	switch t.Subresource {
	case "", "scale":
		return t.Kind.Generation
	}
	return false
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

// restoreSystemMetadata restores the metadata that clients cannot change.
func restoreSystemMetadata(m, old metav1.Object) {
	m.SetGeneration(old.GetGeneration())

	// A different UID is left in place, so that validation rejects it.
	m.SetUID(cmp.Or(m.GetUID(), old.GetUID()))
	m.SetCreationTimestamp(old.GetCreationTimestamp())

	// Clients can neither move nor clear the deletionTimestamp.
	if at := old.GetDeletionTimestamp(); at != nil {
		m.SetDeletionTimestamp(at)
	}
	if m.GetDeletionGracePeriodSeconds() == nil {
		m.SetDeletionGracePeriodSeconds(old.GetDeletionGracePeriodSeconds())
	}
	m.SetSelfLink("")
}

// invalidError returns the API's Invalid error for errs, or nil if errs is
// empty.
func invalidError(t Target, name string, errs field.ErrorList) error {
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(t.Kind.GVK.GroupKind(), name, errs)
}

// reportChange calls Options.OnChange. before may be nil.
func (s *Service) reportChange(t Target, before *Record, c storeChange) {
	if s.options.OnChange == nil {
		return
	}

	var old, next *object.Version
	if before != nil {
		old = before.Value
	}
	if !c.Delete {
		next = c.Value
	}

	t.Name = c.Key.Name
	t.Namespace = c.Key.Namespace
	s.options.OnChange(t, old, next)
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
