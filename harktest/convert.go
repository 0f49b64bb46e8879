package harktest

import (
	"encoding/json"
	"fmt"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// This file converts between the objects that a test passes to methods such as
// Server.Create, and those that the server stores. Either may be typed or
// unstructured: a test may pass a pod as *unstructured.Unstructured, or use its
// own Go type for a custom resource that the server stores as unstructured.

// copyInto sets obj to a deep copy of a stored version of an object, converted
// to the API version of k. It fails if obj has a Go type that cannot hold the
// kind.
func copyInto(obj Object, k *kind.Kind, version *object.Version) error {
	stored := version.ConvertTo(k).Copy()

	if u, ok := obj.(*unstructured.Unstructured); ok {
		return setUnstructured(u, k, stored)
	}

	to, from := reflect.ValueOf(obj).Elem(), reflect.ValueOf(stored).Elem()
	if u, ok := stored.(*unstructured.Unstructured); ok {
		// obj is the caller's Go type for a custom resource, which the server stores
		// as unstructured.
		to.SetZero()
		return runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, obj)
	}
	if to.Type() != from.Type() {
		return fmt.Errorf("harktest: %T is not the type of %v, which is %T", obj, k.GVK, stored)
	}
	to.Set(from)
	return nil
}

// setUnstructured sets u to the content of from. If from is unstructured too,
// the two share that content.
func setUnstructured(u *unstructured.Unstructured, k *kind.Kind, from runtime.Object) error {
	if same, ok := from.(*unstructured.Unstructured); ok {
		u.Object = same.Object
		return nil
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(from)
	if err != nil {
		return err
	}
	u.Object = fields
	u.SetGroupVersionKind(k.GVK)
	return nil
}

// toStoredType returns a copy of obj, in the Go type in which the server stores
// the kind.
func toStoredType(k *kind.Kind, obj Object) (runtime.Object, error) {
	out := k.New()
	if reflect.TypeOf(obj) == reflect.TypeOf(out) {
		return obj.DeepCopyObject(), nil
	}

	if u, ok := obj.(*unstructured.Unstructured); ok {
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, out); err != nil {
			return nil, apierrors.NewBadRequest(decodeErrorMessage(k, u, err))
		}
		return out, nil
	}

	// obj has a Go type other than the stored one. That is valid only for a custom
	// resource that the server stores as unstructured.
	if !k.IsUnstructured() {
		return nil, fmt.Errorf("harktest: %T is not the type of %v, which is %T", obj, k.GVK, out)
	}
	return out, setUnstructured(out.(*unstructured.Unstructured), k, obj)
}

// decodeErrorMessage says why u does not fit its kind. It prefers the error of
// the JSON decoder, which names the field, to convertErr, which does not.
func decodeErrorMessage(k *kind.Kind, u *unstructured.Unstructured, convertErr error) string {
	raw, err := json.Marshal(u.Object)
	if err != nil {
		return convertErr.Error()
	}
	if err := json.Unmarshal(raw, k.New()); err != nil {
		return err.Error()
	}
	return convertErr.Error()
}
