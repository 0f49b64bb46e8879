package service

import (
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/object"
)

// generateAttempts is the number of random names that the API tries for an
// object with a generateName before it gives up.
const generateAttempts = 8

// Create stores a new object of the target's kind, and takes ownership of obj.
// The name comes from the object's name or generateName, so the target needs
// none.
func (s *Service) Create(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	if err := object.CheckMeta(obj); err != nil {
		return nil, BadRequest("%v", err)
	}
	m, err := meta.Accessor(obj)
	if err != nil {
		return nil, BadRequest("%v", err)
	}

	// An object that has been through the field manager already stems from an
	// apply. That is a patch, whose owners a real server checks after admission.
	afterAdmission := o.skipDefaultAndTrack
	deduplicateOwners(m, o, afterAdmission)

	if m.GetGenerateName() == "" {
		return s.tryCreate(t, obj, o)
	}
	return s.createWithGenerateName(t, obj, o)
}

// createWithGenerateName creates an object that has a generateName. It tries
// another name if the generated one is taken.
func (s *Service) createWithGenerateName(
	t Target, obj runtime.Object, o WriteOptions,
) (*object.Version, error) {
	// An explicit name takes precedence over generateName. If it is taken,
	// another attempt cannot help.
	hasExplicitName := metadataOf(obj).GetName() != ""

	for attempt := 1; ; attempt++ {
		// Each attempt needs a copy, because it writes its name into the object.
		version, err := s.tryCreate(t, obj.DeepCopyObject(), o)
		if !apierrors.IsAlreadyExists(err) {
			return version, err
		}
		if hasExplicitName || attempt == generateAttempts {
			name := conflictingName(err)
			return nil, apierrors.NewGenerateNameConflict(t.Kind.Resource(), name, retryAfterSeconds)
		}
	}
}

// conflictingName returns the name that err is about. err must come from
// alreadyExistsError.
func conflictingName(err error) string {
	status, _ := errors.AsType[*apierrors.StatusError](err)
	return status.ErrStatus.Details.Name
}

// tryCreate makes one attempt at Create. It completes obj in place with its
// defaults and the server's fields, validates it, and stores it.
func (s *Service) tryCreate(t Target, obj runtime.Object, o WriteOptions) (*object.Version, error) {
	if err := s.setAndAdmitNamespace(t, metadataOf(obj)); err != nil {
		return nil, err
	}
	clearSystemMetadata(metadataOf(obj))

	// Ownership is recorded before the server sets its fields below, so that the
	// client owns only the fields that it has sent and their defaults.
	obj, err := s.defaultAndTrack(t, nil /* old */, obj, o)
	if err != nil {
		return nil, err
	}

	setSystemMetadata(t.Kind, metadataOf(obj))

	// If the kind has a status subresource, the status can be set only there.
	// Nodes are the exception, because a kubelet sends the status with the new
	// node.
	if t.Kind.Status && t.Kind.StorageName() != "nodes" {
		clearStatus(obj)
	}
	if err := prepareForCreate(t, obj); err != nil {
		return nil, err
	}
	s.beforeStore(obj, nil /* old */)

	if err := validateCreate(t, obj); err != nil {
		return nil, err
	}
	return s.commitNew(t, obj, o)
}
