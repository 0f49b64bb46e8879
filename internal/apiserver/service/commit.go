package service

import (
	"bytes"
	"errors"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// This file contains the last step of every write, which puts the finished
// object into the store.
//
// A write holds no lock between reading an object and storing the result, so
// another write may come in between. The functions that replace or remove an
// object therefore take the Record that the write has read, and return
// mvcc.ErrConflict if that record is no longer current. Most callers then start
// over; see withNewest.

// storeChange is one creation, update or removal in the store.
type storeChange = mvcc.Change[*object.Version]

// withNewest calls try with the current record of the target, and again with a
// newer one whenever it returns mvcc.ErrConflict. It returns a NotFound error if
// the object does not exist.
func (s *Service) withNewest(t Target, try func(*Record) error) error {
	for {
		record := s.currentRecord(t)
		if record == nil {
			return t.notFoundError()
		}
		if err := try(record); !errors.Is(err, mvcc.ErrConflict) {
			return err
		}
	}
}

// commit stores a change and carries out its consequences. A change of a
// CustomResourceDefinition (CRD) updates the kinds that are served. Any other
// change is reported to Options.OnChange. Either may advance the deletion of a
// CRD, and so cause further writes before commit returns.
func (s *Service) commit(t Target, c storeChange) error {
	if c.Resource == crdStorage {
		if err := s.commitDefinition(c); err != nil {
			return err
		}

		// These steps write to the store themselves, so they can run only after
		// commitDefinition has released definitionsMu.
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
		// If the CRD is being deleted, it may be waiting for this removal. The name
		// of a CRD, PLURAL.GROUP, is also the name of its resource in the store.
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

// reportUnstored calls Options.OnUnstored, if it is set.
func (s *Service) reportUnstored(t Target, old, next *object.Version) {
	if s.options.OnUnstored != nil {
		s.options.OnUnstored(t, old, next)
	}
}

// commitNew stores a new object, or returns an AlreadyExists error if its name
// is taken. A dry run stores nothing.
func (s *Service) commitNew(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	toStorageKind(t.Kind, obj)
	version := object.New(t.Kind.StorageKind(), obj)
	t.Name = version.Meta().GetName()
	if err := checkEncodable(version); err != nil {
		return nil, err
	}

	if o.DryRun {
		s.reportUnstored(t, nil, version)
		if s.currentRecord(t) != nil {
			return nil, s.alreadyExistsError(t)
		}
		return version, nil
	}

	// On a real server this check belongs to the storage layer, which a dry run
	// does not reach.
	if v := version.Meta().GetResourceVersion(); v != "" && v != "0" {
		return nil, errors.New("resourceVersion should not be set on objects to be created")
	}

	err := s.commit(t, storeChange{Resource: t.Kind.StorageName(), Key: t.Key(), Value: version})
	if errors.Is(err, mvcc.ErrConflict) {
		s.reportUnstored(t, nil, version)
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

// commitIfChanged replaces a record with next, an object of the target's kind,
// and returns the result. If next would be stored exactly as the record is,
// nothing is written and the record's value is returned, so that watches get no
// event.
//
// The comparison includes the API version in which a custom resource is stored.
// After its CRD has got a new storage version, even an update without changes
// therefore rewrites the object.
func (s *Service) commitIfChanged(
	t Target, record *Record, next runtime.Object, dryRun bool,
) (*object.Version, error) {
	toStorageKind(t.Kind, next)
	version := object.New(t.Kind.StorageKind(), next)
	if isNoOpUpdate(record.Value, version) {
		s.reportUnstored(t, record.Value, record.Value)
		return record.Value, nil
	}
	return s.commitUnlessDryRun(t, record, version, dryRun)
}

// isNoOpUpdate reports whether storing next in place of old would change
// nothing. next must still have the resourceVersion of old.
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
		s.reportUnstored(t, record.Value, version)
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

// removeUnlessDryRun deletes a record. A dry run does nothing. It returns
// response, which gets the resourceVersion of the removal with
// Options.ReturnsRemovalVersion.
func (s *Service) removeUnlessDryRun(
	t Target, record *Record, response *object.Version, dryRun bool,
) (*object.Version, error) {
	if dryRun {
		return response, nil
	}
	removed, err := s.commitRemoval(t, record)
	if err != nil || !s.options.ReturnsRemovalVersion {
		return response, err
	}

	response = object.New(t.Kind, response.Copy())
	response.Meta().SetResourceVersion(removed.Meta().GetResourceVersion())
	return response, nil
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

// toStorageKind changes obj from k, the API version of a request, to the API
// version in which it is stored, with the fields and defaults of that. The two
// differ only for a CRD with several versions.
func toStorageKind(k *kind.Kind, obj runtime.Object) {
	stored := k.StorageKind()
	if stored != k {
		obj.GetObjectKind().SetGroupVersionKind(stored.GVK)
	}
	_ = stored.Prune(obj) // the client has not sent these fields in that version
	stored.SetSchemaDefaults(obj)
}

// checkEncodable rejects objects that cannot be encoded. A stored one would
// break every list of its kind.
func checkEncodable(v *object.Version) error {
	if err := v.CheckEncodable(); err != nil {
		return BadRequest("%s cannot be encoded: %v", v.Kind().GVK.Kind, err)
	}
	return nil
}
