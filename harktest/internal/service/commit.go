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

type storeChange = mvcc.Change[*object.Version]

// commit makes a change together with its consequences. Storing a definition also
// updates the served kinds, so a client that sees the definition can use them. New
// custom resources are rejected as soon as their definition is being deleted.
func (s *Service) commit(t Target, c storeChange) error {
	switch {
	case c.Resource == crdStorage:
		if err := s.commitDefinition(c); err != nil {
			return err
		}
		s.reconcileDefinitions(c.Key.Name)
		return nil
	case t.Kind.Definition != "" && c.Expect == 0:
		// This creates a custom resource. The lock is held until it is stored, so
		// that the deletion of its CRD cannot begin in between and miss it.
		s.publishing.RLock()
		defer s.publishing.RUnlock()
		if err := s.checkDefinitionActive(t); err != nil {
			return err
		}
	}

	// The commit succeeds only if this is still the newest version.
	before := s.store.Get(c.Resource, c.Key)
	if _, err := s.store.Commit(c); err != nil {
		return err
	}

	s.reportChange(t, before, c)
	if c.Delete && t.Kind.Definition != "" {
		// The CRD, which is named after the resource, may be waiting for this
		// removal.
		s.finalizeDefinition(c.Resource)
	}
	return nil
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

// commitNew stores a prepared object. Its key must be free.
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
		if s.store.Get(t.Kind.StorageName(), t.Key()) != nil {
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
	record := s.store.Get(t.Kind.StorageName(), t.Key())
	if record != nil && record.Value.Meta().GetDeletionTimestamp() != nil {
		err.ErrStatus.Message = "object is being deleted: " + err.ErrStatus.Message
	}
	return err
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

// removeRecord deletes a record and returns answer. As on a real server the
// event has the stored state, without the marks of the deleting request.
func (s *Service) removeRecord(
	t Target, record *Record, answer *object.Version, dryRun bool,
) (*object.Version, error) {
	if dryRun {
		return answer, nil
	}
	_, err := s.commitRemoval(t, record)
	return answer, err
}

// commitRemoval deletes a record and returns its last version, which has the
// deletion's resourceVersion.
func (s *Service) commitRemoval(t Target, record *Record) (*object.Version, error) {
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
