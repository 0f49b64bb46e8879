package service

import (
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/object"
)

// generateAttempts is the number of generated names that the API tries for an
// object.
const generateAttempts = 8

// Create stores a new object of the target's kind. The service takes ownership of
// obj. The target's name may be empty.
func (s *Service) Create(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	if err := object.CheckMeta(obj); err != nil {
		return nil, BadRequest("%v", err)
	}
	m, err := meta.Accessor(obj)
	if err != nil {
		return nil, BadRequest("%v", err)
	}
	deduplicateOwners(m, o)

	if m.GetGenerateName() == "" {
		return s.tryCreate(t, obj, o)
	}

	// Each attempt gets a copy, because it writes the generated name into the
	// object. If the client chose the name, another attempt cannot help.
	generated := m.GetName() == ""
	for attempt := 1; ; attempt++ {
		version, err := s.tryCreate(t, obj.DeepCopyObject(), o)
		if !apierrors.IsAlreadyExists(err) {
			return version, err
		}
		if !generated || attempt == generateAttempts {
			return nil, apierrors.NewGenerateNameConflict(t.Kind.Resource(), conflictingName(err), 1)
		}
	}
}

// conflictingName returns the name that an AlreadyExists error is about.
func conflictingName(err error) string {
	status, _ := errors.AsType[*apierrors.StatusError](err)
	return status.ErrStatus.Details.Name
}

// tryCreate is Create with one attempt at a name.
func (s *Service) tryCreate(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	if err := s.setAndAdmitNamespace(t, metadataOf(obj)); err != nil {
		return nil, err
	}
	clearSystemMetadata(metadataOf(obj))
	// The client owns the fields that it sends and their defaults, not the fields
	// that the server adds later.
	obj, err := s.defaultAndTrack(t, nil, obj, o)
	if err != nil {
		return nil, err
	}

	setSystemMetadata(t.Kind, metadataOf(obj))

	// Nodes keep their status, because a kubelet sends it with the new node.
	if t.Kind.Status && t.Kind.StorageName() != "nodes" {
		clearStatus(obj)
	}
	if err := prepareForCreate(t, obj); err != nil {
		return nil, err
	}
	s.beforeStore(obj, nil)

	if err := validateCreate(t, obj); err != nil {
		return nil, err
	}
	return s.commitNew(t, obj, o)
}
