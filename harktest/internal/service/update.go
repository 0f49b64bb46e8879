package service

import (
	"bytes"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/internal/mvcc"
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

// Put replaces an object with the client's version. For some kinds it creates a
// missing object; created reports that.
func (s *Service) Put(t Target, obj runtime.Object, o WriteOptions) (version *object.Version, created bool, err error) {
	for {
		version, err = s.Update(t, func(runtime.Object) (runtime.Object, error) { return obj.DeepCopyObject(), nil }, o)
		if t.Subresource != "" || !t.Kind.CreatedByUpdate() || !apierrors.IsNotFound(err) {
			return version, false, err
		}
		version, err = s.Create(t, obj.DeepCopyObject(), o)
		if !apierrors.IsAlreadyExists(err) {
			return version, true, err
		}
	}
}

// tryUpdate makes one attempt. mvcc.ErrConflict asks for a retry.
func (s *Service) tryUpdate(t Target, record *Record, change Transform, o WriteOptions) (*object.Version, error) {
	old, err := record.Value.ConvertTo(t.Kind)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	next, err := change(old.Copy())
	if err != nil {
		return nil, err
	}
	hub, next, err := toPreparedKind(t, next)
	if err != nil {
		return nil, err
	}
	if hub.Kind != t.Kind {
		old = record.Value
	}
	tracked := next
	if t.Subresource == ephemeralPart || t.Subresource == resizePart {
		// A manager owns every field that it sends, even if the field is ignored.
		tracked = next.DeepCopyObject()
		applyDefaults(hub.Kind, tracked)
	}
	if err := s.prepareUpdate(hub, next, old, o); err != nil {
		return nil, err
	}
	if t.Subresource != "binding" { // a binding has no field manager
		if tracked, err = s.trackUpdatedFields(hub, old, tracked, o); err != nil {
			return nil, err
		}
		if next, err = withManagedFieldsOf(next, tracked); err != nil {
			return nil, err
		}
	}
	restoreManagedFieldTimes(old.Meta(), next)
	version, err := toStoredVersion(hub.Kind, next)
	if err != nil {
		return nil, err
	}
	hub.Kind = hub.Kind.StorageKind()
	if isReadyForRemoval(version.Meta()) {
		return s.removeRecord(hub, record, version, o.DryRun)
	}
	if isNoOpUpdate(record.Value, version) {
		return record.Value, nil
	}
	return s.commitUpdate(hub, record, version, o.DryRun)
}

// withManagedFieldsOf returns next with the managedFields of tracked.
func withManagedFieldsOf(next, tracked runtime.Object) (runtime.Object, error) {
	m, err := meta.Accessor(next)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	from, err := meta.Accessor(tracked)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	m.SetManagedFields(from.GetManagedFields())
	return next, nil
}

// checkEncodable rejects objects that cannot be encoded. A stored one would break every
// list of its kind.
func checkEncodable(v *object.Version) error {
	if err := v.CheckEncodable(); err != nil {
		return BadRequest("%s cannot be encoded: %v", v.Kind().GVK.Kind, err)
	}
	return nil
}

// commitUpdate commits a new version of a record.
func (s *Service) commitUpdate(t Target, record *Record, version *object.Version, dryRun bool) (*object.Version, error) {
	if err := checkEncodable(version); err != nil {
		return nil, err
	}
	if dryRun {
		return version, nil
	}
	err := s.commit(t, storeChange{Resource: t.Kind.StorageName(), Key: t.Key(), Expect: record.Version, Value: version})
	if err != nil {
		return nil, err
	}
	return version, nil
}

// isReadyForRemoval reports whether an object that is being deleted can be removed.
func isReadyForRemoval(m metav1.Object) bool {
	grace := m.GetDeletionGracePeriodSeconds()
	return m.GetDeletionTimestamp() != nil && len(m.GetFinalizers()) == 0 && (grace == nil || *grace == 0)
}

// isNoOpUpdate reports whether a new version changes nothing. Both versions still have the
// old resourceVersion.
func isNoOpUpdate(old, next *object.Version) bool {
	k := old.Kind()
	if k.HasProtobuf() { // compare the stored form, as the API does
		a, errA := old.Protobuf(k)
		b, errB := next.UncachedProtobuf()
		return errA == nil && errB == nil && bytes.Equal(a, b)
	}
	return equality.Semantic.DeepEqual(old.Object(), next.Object())
}

// restoreManagedFieldTimes restores the times of managedFields if nothing else in them has
// changed, so that an apply without changes makes no new version.
func restoreManagedFieldTimes(old metav1.Object, next runtime.Object) {
	m, err := meta.Accessor(next)
	if err != nil || len(m.GetManagedFields()) == 0 {
		return
	}
	before, after := old.GetManagedFields(), m.GetManagedFields()
	if len(before) != len(after) {
		return
	}
	for i := range before {
		a, b := before[i], after[i]
		a.Time, b.Time = nil, nil
		if !equality.Semantic.DeepEqual(a, b) {
			return
		}
	}
	m.SetManagedFields(before)
}

// prepareUpdate completes and checks a new version.
func (s *Service) prepareUpdate(t Target, next runtime.Object, old *object.Version, o WriteOptions) error {
	m, err := meta.Accessor(next)
	if err != nil {
		return BadRequest("%v", err)
	}
	if err := checkUpdatePreconditions(t, m, old.Meta()); err != nil {
		return err
	}
	m.SetResourceVersion(old.Meta().GetResourceVersion())
	if err := setOrCheckNamespace(t, m); err != nil {
		return err
	}
	restoreReadOnlyFields(t, next, old.Copy())
	restoreSystemMetadata(m, old.Meta())
	applyDefaults(t.Kind, next)
	if t.Subresource == "" {
		if err := s.prepareKindForUpdate(t, next, old.Object()); err != nil {
			return err
		}
	}
	if t.affectsGeneration() && specChanged(t.Kind, next, old.Object()) {
		m.SetGeneration(old.Meta().GetGeneration() + 1)
	}
	return s.validateUpdate(t, next, m, old, o)
}

// affectsGeneration reports whether an update of the target can increase the
// generation.
func (t Target) affectsGeneration() bool {
	switch t.Subresource {
	case "", "scale", ephemeralPart, resizePart:
		return t.Kind.Generation
	}
	return false
}

// checkUpdatePreconditions checks the UID and resourceVersion of an update.
func checkUpdatePreconditions(t Target, m, old metav1.Object) error {
	if uid := m.GetUID(); uid != "" && uid != old.GetUID() {
		return t.conflictError(fmt.Errorf("StorageError: invalid object, Code: 4, Key: /registry/%s/%s, ResourceVersion: 0, AdditionalErrorMsg: "+
			"Precondition failed: UID in precondition: %v, UID in object meta: %v", t.Kind.Plural, t.Key(), uid, old.GetUID())) // the API's words
	}
	version := m.GetResourceVersion()
	if (version == "" || version == "0") && t.Kind.UpdateNeedsVersion() {
		errs := field.ErrorList{field.Invalid(field.NewPath("metadata", "resourceVersion"), 0, "must be specified for an update")}
		return apierrors.NewInvalid(schema.GroupKind{Group: t.Kind.GVK.Group, Kind: t.Kind.Plural}, m.GetName(), errs) // the API names the resource
	}
	if version != "" && version != "0" && version != old.GetResourceVersion() {
		return t.conflictError(ErrModified)
	}
	return nil
}

// restoreSystemMetadata restores the metadata that clients cannot change.
func restoreSystemMetadata(m, old metav1.Object) {
	m.SetGeneration(old.GetGeneration())
	m.SetUID(old.GetUID())
	m.SetCreationTimestamp(old.GetCreationTimestamp())
	if at := old.GetDeletionTimestamp(); at != nil { // clients cannot set a new one
		m.SetDeletionTimestamp(at)
	}
	if m.GetDeletionGracePeriodSeconds() == nil {
		m.SetDeletionGracePeriodSeconds(old.GetDeletionGracePeriodSeconds())
	}
	m.SetSelfLink("")
}

func invalidError(t Target, name string, errs field.ErrorList) error {
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(t.Kind.GVK.GroupKind(), name, errs)
}
