package harktest

import (
	"encoding/json"
	"fmt"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
)

// copyInto sets obj to a copy of a version.
func copyInto(obj Object, k *kind.Kind, version *object.Version) error {
	answer, err := version.ObjectAs(k)
	if err != nil {
		return err
	}
	answer = answer.DeepCopyObject()

	if u, ok := obj.(*unstructured.Unstructured); ok {
		return copyIntoUnstructured(u, k, answer)
	}

	to, from := reflect.ValueOf(obj).Elem(), reflect.ValueOf(answer).Elem()
	if u, ok := answer.(*unstructured.Unstructured); ok {
		// obj is the caller's Go type for a custom resource, which the server stores
		// as unstructured.
		to.SetZero()
		return runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, obj)
	}
	if to.Type() != from.Type() {
		return fmt.Errorf("harktest: %T is not the type of %v, which is %T", obj, k.GVK, answer)
	}
	to.Set(from)
	return nil
}

func copyIntoUnstructured(u *unstructured.Unstructured, k *kind.Kind, answer runtime.Object) error {
	if same, ok := answer.(*unstructured.Unstructured); ok {
		u.Object = same.Object
		return nil
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(answer)
	if err != nil {
		return err
	}
	u.Object = fields
	u.SetGroupVersionKind(k.GVK)
	return nil
}

// toTyped returns a copy of obj of the kind's own type.
func toTyped(k *kind.Kind, obj Object) (runtime.Object, error) {
	out := k.New()
	if reflect.TypeOf(obj) == reflect.TypeOf(out) {
		return obj.DeepCopyObject(), nil
	}

	u, ok := obj.(*unstructured.Unstructured)
	if !ok && !k.IsUnstructured() {
		return nil, fmt.Errorf("harktest: %T is not the type of %v, which is %T", obj, k.GVK, out)
	} else if !ok {
		return out, copyIntoUnstructured(out.(*unstructured.Unstructured), k, obj)
	}

	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, out); err != nil {
		return nil, apierrors.NewBadRequest(decodeErrorMessage(k, u, err))
	}
	return out, nil
}

// decodeErrorMessage returns the error of an object that does not fit its kind.
// The JSON decoder's error names the field, which the converter's does not.
func decodeErrorMessage(k *kind.Kind, u *unstructured.Unstructured, err error) string {
	raw, encoding := json.Marshal(u.Object)
	if encoding != nil {
		return err.Error()
	}
	if decoding := json.Unmarshal(raw, k.New()); decoding != nil {
		return decoding.Error()
	}
	return err.Error()
}
