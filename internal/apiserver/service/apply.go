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

	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// Apply performs a server-side apply. body holds the fields that o.Manager
// wants to own, as YAML or JSON. Apply merges them into the object. If the
// object is missing, Apply creates it, unless the target is a subresource. If
// err is nil, created reports whether the object is new.
//
// Apply returns a Conflict error if it would change a field of another manager,
// unless o.Force is set.
func (s *Service) Apply(
	t Target, body []byte, o WriteOptions,
) (version *object.Version, created bool, err error) {
	wanted, err := parseApplyBody(t, body, o)
	if err != nil {
		return nil, false, err
	}

	// The field manager, which does the merging, also sets the defaults and
	// managedFields.
	o.skipDefaultAndTrack = true

	// Try again if another client changes or creates the object in the meantime.
	for {
		version, wasMissing, err := s.tryApply(t, wanted, o)
		changedByOther := errors.Is(err, mvcc.ErrConflict)
		createdByOther := wasMissing && apierrors.IsAlreadyExists(err)
		if !changedByOther && !createdByOther {
			return version, wasMissing, err
		}
	}
}

// parseApplyBody reads and checks the body of an apply.
func parseApplyBody(t Target, body []byte, o WriteOptions) (*unstructured.Unstructured, error) {
	wanted, err := decodeYAMLOrJSON(body)
	if err != nil {
		reason := strings.TrimPrefix(err.Error(), "error converting YAML to JSON: ")
		return nil, BadRequest("error encoding patch: %v", reason)
	}
	if err := checkApply(t, wanted, o); err != nil {
		return nil, err
	}

	// An object without a namespace gets one later, when it is created or
	// updated.
	if wanted.GetNamespace() != "" {
		return wanted, setOrCheckNamespace(t, wanted)
	}
	return wanted, nil
}

// decodeYAMLOrJSON decodes an object without a Go type, so that it contains
// exactly the fields that the client sent.
func decodeYAMLOrJSON(body []byte) (*unstructured.Unstructured, error) {
	// Clients usually send JSON, which is far slower to read as YAML.
	if !json.Valid(body) {
		converted, err := yaml.YAMLToJSON(body)
		if err != nil {
			return nil, err
		}
		body = converted
	}

	// encoding/json would decode every number as a float64. This decoder turns
	// integers into int64, as the decoders of other requests do.
	obj := &unstructured.Unstructured{}
	if err := utiljson.Unmarshal(body, &obj.Object); err != nil {
		return nil, err
	}
	return obj, nil
}

// checkApply rejects an apply that has no manager, does not match its target,
// or has invalid metadata.
func checkApply(t Target, wanted *unstructured.Unstructured, o WriteOptions) error {
	switch {
	case o.Manager == "":
		return BadRequest(`PatchOptions.meta.k8s.io "" is invalid: ` +
			"fieldManager: Required value: is required for apply patch")
	case wanted.GroupVersionKind() != t.Kind.GVK:
		return BadRequest("invalid object type: %v", wanted.GroupVersionKind())
	case wanted.GetName() != "" && wanted.GetName() != t.Name:
		return BadRequest(
			"the name of the object (%s) does not match the name on the URL (%s)",
			wanted.GetName(), t.Name)
	case len(wanted.GetManagedFields()) > 0:
		return BadRequest("metadata.managedFields must be nil")
	}

	// A real server answers this with an internal error, not a bad request.
	if err := object.CheckMeta(wanted); err != nil {
		return fmt.Errorf(
			"failed to create typed patch object (%s; %s): %w", t.Key(), t.Kind.GVK, err)
	}
	return nil
}

// tryApply makes one attempt at Apply. wasMissing reports whether it tried to
// create the object, even if that failed.
func (s *Service) tryApply(
	t Target, wanted *unstructured.Unstructured, o WriteOptions,
) (version *object.Version, wasMissing bool, err error) {
	manager, err := s.fieldManagerFor(t)
	if err != nil {
		return nil, false, apierrors.NewInternalError(err)
	}

	record := s.currentRecord(t)
	if record == nil {
		if t.Subresource != "" {
			return nil, false, t.notFoundError()
		}
		version, err := s.createByApply(t, manager, wanted, o)
		return version, true, err
	}

	version, err = s.tryUpdate(t, record, func(current runtime.Object) (runtime.Object, error) {
		// The field manager needs the apiVersion and kind, which stored objects
		// with a Go type lack.
		current.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
		return manager.Apply(current, wanted.DeepCopy(), o.Manager, o.Force)
	}, o)
	return version, false, err
}

// createByApply creates a missing object by applying wanted to an empty one.
func (s *Service) createByApply(
	t Target, manager *fieldManager, wanted *unstructured.Unstructured, o WriteOptions,
) (*object.Version, error) {
	obj, err := manager.Apply(emptyObject(t.Kind), wanted.DeepCopy(), o.Manager, o.Force)
	if err != nil {
		return nil, err
	}

	accessor := metadataOf(obj)
	if accessor.GetName() == "" {
		return nil, CheckName(obj, t) // the API's error for a missing name
	}

	// A client that sends a UID wants to change an object that no longer exists.
	// Create would discard the UID and succeed, so it is checked here.
	if accessor.GetUID() != "" {
		return nil, t.conflictError(errors.New(
			"uid mismatch: the provided object specified uid " + string(accessor.GetUID()) +
				", and no existing object was found"))
	}
	return s.createMissing(t, obj, o)
}
