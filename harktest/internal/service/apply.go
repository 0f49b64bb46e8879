package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
)

// Apply is a server-side apply. It creates the object, or merges the manager's
// fields into it. created reports which.
func (s *Service) Apply(
	t Target, body []byte, o WriteOptions,
) (version *object.Version, created bool, err error) {
	wanted, err := parseApplyBody(t, body, o)
	if err != nil {
		return nil, false, err
	}

	// Try again if another client changes or creates the object in the meantime.
	o.tracked = true
	for {
		version, created, err = s.apply(t, wanted, o)
		lostRace := errors.Is(err, mvcc.ErrConflict) || created && apierrors.IsAlreadyExists(err)
		if !lostRace {
			return version, created, err
		}
	}
}

// parseApplyBody reads and checks the body of an apply.
func parseApplyBody(t Target, body []byte, o WriteOptions) (*unstructured.Unstructured, error) {
	wanted := &unstructured.Unstructured{}
	var err error

	// Clients usually send JSON, which is far slower to read as YAML.
	if !json.Valid(body) {
		body, err = yaml.YAMLToJSON(body)
	}
	if err == nil {
		// This decoder turns integers into int64, like those of other requests.
		err = utiljson.Unmarshal(body, &wanted.Object)
	}
	if err != nil {
		return nil, BadRequest(
			"error encoding patch: %v",
			strings.TrimPrefix(err.Error(), "error converting YAML to JSON: "))
	}

	switch {
	case o.Manager == "":
		return nil, BadRequest(
			"PatchOptions.meta.k8s.io \"\" is invalid: fieldManager: Required value: is " +
				"required for apply patch")
	case wanted.GroupVersionKind() != t.Kind.GVK:
		return nil, BadRequest("invalid object type: %v", wanted.GroupVersionKind())
	case wanted.GetName() != "" && wanted.GetName() != t.Name:
		return nil, BadRequest(
			"the name of the object (%s) does not match the name on the URL (%s)",
			wanted.GetName(), t.Name)
	case len(wanted.GetManagedFields()) > 0:
		return nil, BadRequest("metadata.managedFields must be nil")
	}

	// A real server answers this with an internal error, not a bad request.
	if err := object.CheckMeta(wanted); err != nil {
		return nil, fmt.Errorf(
			"failed to create typed patch object (%s; %s): %w", t.Key(), t.Kind.GVK, err)
	}

	// An object without a namespace gets one later, when it is created or
	// updated.
	if wanted.GetNamespace() != "" {
		return wanted, setOrCheckNamespace(t, wanted)
	}
	return wanted, nil
}

// apply makes one attempt at Apply. The boolean is true if it tried to create
// the object.
func (s *Service) apply(
	t Target, wanted *unstructured.Unstructured, o WriteOptions,
) (*object.Version, bool, error) {
	m, err := s.fieldManager(t)
	if err != nil {
		return nil, false, apierrors.NewInternalError(err)
	}

	record := s.store.Get(t.Kind.StorageName(), t.Key())
	if record == nil {
		if t.Subresource != "" {
			return nil, false, t.notFoundError()
		}
		version, err := s.createByApply(t, m, wanted, o)
		return version, true, err
	}

	version, err := s.tryUpdate(t, record, func(current runtime.Object) (runtime.Object, error) {
		current.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
		return m.Apply(current, wanted.DeepCopy(), o.Manager, o.Force)
	}, o)
	return version, false, err
}

// createByApply creates a missing object by applying wanted to an empty one.
func (s *Service) createByApply(
	t Target, m *fieldManager, wanted *unstructured.Unstructured, o WriteOptions,
) (*object.Version, error) {
	obj, err := m.Apply(emptyObject(t.Kind), wanted.DeepCopy(), o.Manager, o.Force)
	if err != nil {
		return nil, err
	}

	accessor := metadataOf(obj)
	if accessor.GetName() == "" {
		return nil, CheckName(obj, t)
	}
	if accessor.GetUID() != "" {
		return nil, t.conflictError(errors.New(
			"uid mismatch: the provided object specified uid " + string(accessor.GetUID()) +
				", and no existing object was found"))
	}
	return s.createMissing(t, obj, o)
}
