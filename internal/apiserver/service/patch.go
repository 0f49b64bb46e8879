package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/mergepatch"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// This file implements the patches other than server-side apply. The current
// object is encoded as JSON, patched, and decoded again. The result then goes
// through Update like any other new object.

// maxPatchOperations is the API's limit for the operations of a JSON patch.
const maxPatchOperations = 10_000

// Patch is the body of a patch request.
type Patch struct {
	Type types.PatchType
	Data []byte

	// FieldValidation applies to the patched object, not to Data.
	object.FieldValidation
}

// Patch changes an object by a JSON, merge or strategic merge patch. If another
// write changes the object in the meantime, the patch is applied again to the
// newer state. For a server-side apply, see Apply.
func (s *Service) Patch(t Target, p Patch, o WriteOptions) (*object.Version, error) {
	return s.Update(t, func(current runtime.Object) (runtime.Object, error) {
		next, err := s.patchObject(t.Kind.GVK, current, p)
		if err != nil {
			return nil, err
		}
		return next, CheckName(next, t)
	}, o)
}

// patchObject returns the result of applying p to current, which is of kind
// gvk. As a side effect it sets the apiVersion and kind of current, because a
// patch may refer to them and stored objects with a Go type lack them.
func (s *Service) patchObject(
	gvk schema.GroupVersionKind, current runtime.Object, p Patch,
) (runtime.Object, error) {
	current.GetObjectKind().SetGroupVersionKind(gvk)
	before, err := json.Marshal(current)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	after, err := applyPatch(before, current, p)
	if err != nil {
		return nil, err
	}

	obj, unknownFields, err := s.decoder.DecodeStrict(after, gvk)
	switch {
	case err != nil && p.Type == types.StrategicMergePatchType:
		return nil, invalidStrategicResultError(after, current, p, err)
	case err != nil:
		return nil, invalidPatchError(string(after), err)
	case unknownFields != nil && p.Strict:
		return nil, invalidPatchError(string(after), unknownFields)
	}
	p.WarnAbout(unknownFields)

	// CRDs have no Go type here, so the decoder has not checked their fields.
	if gvk.GroupKind() == definitionKind {
		if _, err := readDefinition(obj); err != nil {
			return nil, invalidPatchError(string(after), err)
		}
	}
	return obj, nil
}

// invalidPatchError returns the API's error for a patch whose result is not a
// valid object. The message quotes value.
func invalidPatchError(value string, err error) error {
	return apierrors.NewInvalid(schema.GroupKind{}, "", field.ErrorList{
		field.Invalid(field.NewPath("patch"), value, err.Error()),
	})
}

// invalidStrategicResultError is invalidPatchError for a strategic merge patch
// whose result, after, has failed to decode with err. A real server converts
// such a result from a map instead of decoding it from JSON, and so words the
// error differently. This function repeats that conversion to get the same
// message, and falls back to err if the conversion yields none.
func invalidStrategicResultError(after []byte, current runtime.Object, p Patch, err error) error {
	var result, patch map[string]any
	if json.Unmarshal(after, &result) != nil || json.Unmarshal(p.Data, &patch) != nil {
		return invalidPatchError(string(after), err)
	}

	empty := reflect.New(reflect.TypeOf(current).Elem()).Interface()
	if cause := runtime.DefaultUnstructuredConverter.FromUnstructured(result, empty); cause != nil {
		err = cause
	}
	return invalidPatchError(fmt.Sprintf("%+v", patch), err)
}

// applyPatch returns the patched JSON. A strategic merge patch takes its merge
// keys from the Go type of prototype.
func applyPatch(before []byte, prototype runtime.Object, p Patch) ([]byte, error) {
	switch p.Type {
	case types.JSONPatchType:
		return applyJSONPatch(before, p.Data)
	case types.MergePatchType:
		return applyMergePatch(before, p.Data)
	case types.StrategicMergePatchType:
		after, err := strategicpatch.StrategicMergePatch(before, p.Data, prototype)
		return after, strategicPatchError(err)
	}
	return nil, fmt.Errorf("service: unknown patch type %q", p.Type)
}

// applyMergePatch applies a JSON merge patch (RFC 7386).
func applyMergePatch(before, data []byte) ([]byte, error) {
	if !json.Valid(data) {
		return nil, BadRequest("invalid JSON patch")
	}

	// The patch is decoded only to reject arrays and scalars.
	var fields map[string]any
	if err := json.Unmarshal(data, &fields); err != nil {
		return nil, BadRequest("error decoding patch: %v", err)
	}

	after, err := jsonpatch.MergePatch(before, data)
	if err != nil {
		return nil, BadRequest("error decoding patch: %v", err)
	}
	return after, nil
}

// applyJSONPatch applies a JSON patch (RFC 6902).
func applyJSONPatch(before, data []byte) ([]byte, error) {
	operations, err := jsonpatch.DecodePatch(data)
	if err != nil {
		return nil, BadRequest("error decoding patch: %v", err)
	}
	if len(operations) > maxPatchOperations {
		return nil, apierrors.NewRequestEntityTooLargeError(fmt.Sprintf(
			"The allowed maximum operations in a JSON patch is %d, got %d",
			maxPatchOperations, len(operations)))
	}

	after, err := operations.Apply(before)
	if err != nil {
		return nil, unprocessableError(err.Error())
	}
	return after, nil
}

// strategicPatchError converts an error of a strategic merge patch to the
// API's. It returns nil for nil.
func strategicPatchError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, mergepatch.ErrNoListOfLists),
		errors.Is(err, mergepatch.ErrPatchContentNotMatchRetainKeys):
		return unprocessableError(err.Error())
	}
	return BadRequest("error decoding patch: %v", err)
}

// PatchTypes returns the media types of the patches that a kind supports. A
// strategic merge patch needs a Go type, because struct tags tell it by which
// key to merge the elements of a list.
func PatchTypes(k *kind.Kind) []string {
	accepted := []string{string(types.JSONPatchType), string(types.MergePatchType)}
	if !k.IsUnstructured() {
		accepted = append(accepted, string(types.StrategicMergePatchType))
	}
	return append(accepted, string(types.ApplyYAMLPatchType))
}
