package service

import (
	"bytes"
	"errors"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
)

// This file contains the last step of every write, which puts the finished
// object into the store. The functions that take a record return
// mvcc.ErrConflict if it is no longer current. Their caller then reads the
// object again and starts over.

// storeChange is one creation, update or removal in the store.
type storeChange = mvcc.Change[*object.Version]

// commit stores a change and carries out its consequences: a change of a CRD
// updates the served kinds, and any other change is reported to
// Options.OnChange.
func (s *Service) commit(t Target, c storeChange) error {
	if c.Resource == crdStorage {
		if err := s.commitDefinition(c); err != nil {
			return err
		}
		s.finalizeDefinition(c.Key.Name)
		s.reassignFreedNames(c.Key.Name)
		return nil
	}

	hasDefinition := t.Kind.Definition != ""
	isCreation := c.Expect == 0 // no earlier version is expected
	if hasDefinition && isCreation {
		// The lock is held until the custom resource is stored, so that the
		// deletion of its CRD cannot begin in between and miss it.
		s.definitionsMu.RLock()
		defer s.definitionsMu.RUnlock()
		if err := s.checkDefinitionActive(t); err != nil {
			return err
		}
	}

	before := s.store.Get(c.Resource, c.Key)
	if _, err := s.store.Commit(c); err != nil {
		return err
	}
	s.reportChange(t, before, c)

	if hasDefinition && c.Delete {
		// The CRD, which is named after the resource, may be waiting for this
		// removal.
		s.finalizeDefinition(c.Resource)
	}
	return nil
}

// reportChange calls Options.OnChange. before is nil for a creation.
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

// commitNew stores a new object, or returns an AlreadyExists error if its name
// is taken. A dry run stores nothing.
func (s *Service) commitNew(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	version, err := toStoredVersion(t.Kind, obj)
	if err != nil {
		return nil, err
	}
	t.Name = version.Meta().GetName()
	if err := checkEncodable(version); err != nil {
		return nil, err
	}

	if o.DryRun {
		if s.currentRecord(t) != nil {
			return nil, s.alreadyExistsError(t)
		}
		return version, nil
	}

	if v := version.Meta().GetResourceVersion(); v != "" && v != "0" {
		return nil, errors.New("resourceVersion should not be set on objects to be created")
	}

	err = s.commit(t, storeChange{Resource: t.Kind.StorageName(), Key: t.Key(), Value: version})
	if errors.Is(err, mvcc.ErrConflict) {
		return nil, s.alreadyExistsError(t)
	}
	if err != nil {
		return nil, err
	}
	return version, nil
}

// alreadyExistsError returns the API's error for a taken name. It mentions when
// the old object is being deleted.
func (s *Service) alreadyExistsError(t Target) error {
	err := apierrors.NewAlreadyExists(t.Kind.Resource(), t.Name)
	record := s.currentRecord(t)
	if record != nil && record.Value.Meta().GetDeletionTimestamp() != nil {
		err.ErrStatus.Message = "object is being deleted: " + err.ErrStatus.Message
	}
	return err
}

// commitIfChanged replaces a record with an object of the target's kind, unless
// the stored form stays the same. That form includes the version in which a
// custom resource is stored.
func (s *Service) commitIfChanged(
	t Target, record *Record, next runtime.Object, dryRun bool,
) (*object.Version, error) {
	version, err := toStoredVersion(t.Kind, next)
	if err != nil {
		return nil, err
	}

	if isNoOpUpdate(record.Value, version) {
		return record.Value, nil
	}
	return s.commitUnlessDryRun(t, record, version, dryRun)
}

// isNoOpUpdate reports whether a new version changes nothing. Both versions
// still have the old resourceVersion.
func isNoOpUpdate(old, next *object.Version) bool {
	k := old.Kind()

	// Compare the stored form, as a real server does. The encoding of next must
	// not be cached, because its resourceVersion changes when it is stored. If it
	// cannot be encoded, it counts as changed, and checkEncodable rejects it
	// later.
	if k.HasProtobuf() {
		a, errA := old.Protobuf(k)
		b, errB := next.UncachedProtobuf()
		return errA == nil && errB == nil && bytes.Equal(a, b)
	}
	return equality.Semantic.DeepEqual(old.Object(), next.Object())
}

// commitUnlessDryRun replaces a record with version, and returns version. A dry
// run only checks that it could be stored.
func (s *Service) commitUnlessDryRun(
	t Target, record *Record, version *object.Version, dryRun bool,
) (*object.Version, error) {
	var err error
	if dryRun {
		err = checkEncodable(version)
	} else {
		err = s.commitUpdate(t, record, version)
	}
	if err != nil {
		return nil, err
	}
	return version, nil
}

// commitUpdate replaces a record with version.
func (s *Service) commitUpdate(t Target, record *Record, version *object.Version) error {
	if err := checkEncodable(version); err != nil {
		return err
	}
	return s.commit(t, storeChange{
		Resource: t.Kind.StorageName(),
		Key:      t.Key(),
		Expect:   record.Version,
		Value:    version,
	})
}

// removeUnlessDryRun deletes a record. A dry run does nothing.
func (s *Service) removeUnlessDryRun(t Target, record *Record, dryRun bool) error {
	if dryRun {
		return nil
	}
	_, err := s.commitRemoval(t, record)
	return err
}

// commitRemoval deletes a record and returns the version that watches receive.
// As on a real server, that is the stored state with the resourceVersion of the
// deletion, and lacks any changes made by the deleting request.
func (s *Service) commitRemoval(t Target, record *Record) (*object.Version, error) {
	// The store writes the new resourceVersion into the value, so it must get a
	// copy. Readers and the history still hold the original.
	last := object.New(record.Value.Kind(), record.Value.Copy())
	err := s.commit(t, storeChange{
		Resource: t.Kind.StorageName(),
		Key:      t.Key(),
		Expect:   record.Version,
		Value:    last,
		Delete:   true,
	})
	if err != nil {
		return nil, err
	}
	return last, nil
}

// toStoredVersion converts an object of kind k to a version that can be stored.
func toStoredVersion(k *kind.Kind, obj runtime.Object) (*object.Version, error) {
	stored, err := toStorageKind(k, obj)
	if err != nil {
		return nil, err
	}
	return object.New(k.StorageKind(), stored), nil
}

// toStorageKind converts obj from the kind of a request to the stored kind.
func toStorageKind(k *kind.Kind, obj runtime.Object) (runtime.Object, error) {
	if k.ToHub == nil {
		return obj, nil
	}
	stored, err := k.ToHub(obj)
	if err != nil {
		return nil, BadRequest("%v", err)
	}
	return stored, nil
}

// checkEncodable rejects objects that cannot be encoded. A stored one would
// break every list of its kind.
func checkEncodable(v *object.Version) error {
	if err := v.CheckEncodable(); err != nil {
		return BadRequest("%s cannot be encoded: %v", v.Kind().GVK.Kind, err)
	}
	return nil
}
