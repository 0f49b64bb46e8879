// Package codec converts between stored objects and the Go types of the API,
// such as corev1.Pod. Each call decodes anew; package decoded lets readers share
// the result.
package codec

import (
	"errors"
	"fmt"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// As decodes an object into a new T, such as corev1.Pod. The object must be of
// T's kind. The caller may modify the result, which shares no memory with the
// object. As fails if the object is nil or cannot be decoded into T. The error
// names the object.
//
// For an object in JSON, T may be any struct with JSON tags. For one in
// protobuf, types without generated code are an error. An informer chooses the
// right format for its own type.
func As[T any](obj *wire.Object) (*T, error) {
	into := new(T)
	if err := Decode(schema.GroupVersionKind{}, obj, into); err != nil {
		return nil, err
	}
	return into, nil
}

// Decode decodes an object of the kind gvk, as As does and with the same errors.
// If gvk is empty, the type of into decides.
//
// into is a pointer to an API type, a View, an unstructured.Unstructured or a
// metav1.PartialObjectMetadata, or for an object in JSON to any struct with
// JSON tags. Decode replaces its content. It sets apiVersion and kind, except in
// a View or a plain struct.
//
// An Unstructured of a built-in kind has only the fields that this program's
// client-go knows, unless the informer reads JSON: see SelectOptions.JSON.
func Decode(gvk schema.GroupVersionKind, obj *wire.Object, into any) error {
	if obj == nil {
		return errors.New("decode: there is no object")
	}
	if err := decodeInto(obj, gvk, into); err != nil {
		return fmt.Errorf("decode %s at version %s into %T: %w",
			obj.Key(), obj.ResourceVersion(), into, err)
	}
	return nil
}

// decodeInto resets into, and chooses the decoder for its type and the object's
// encoding.
func decodeInto(obj *wire.Object, gvk schema.GroupVersionKind, into any) error {
	target := reflect.ValueOf(into)
	if target.Kind() != reflect.Pointer || target.IsNil() {
		return errors.New("a non-nil pointer is needed")
	}
	target.Elem().SetZero()

	if obj.Encoding() == wire.Flat {
		return decodeFlat(obj, into)
	}
	if tree, ok := into.(*unstructured.Unstructured); ok {
		return decodeUnstructured(obj, gvk, tree)
	}
	if view.Is(into) {
		return decodeView(obj, gvk, into)
	}

	known, err := expectKind(into, gvk)
	if err == nil {
		err = decodeTyped(obj, into)
	}

	// Objects in protobuf and the items of a list may not name their kind.
	object, hasKind := into.(interface{ GetObjectKind() schema.ObjectKind })
	if hasKind && err == nil && !known.Empty() {
		object.GetObjectKind().SetGroupVersionKind(known)
	}
	return err
}

// decodeFlat decodes an object of a drop-in informer by way of JSON. Only
// observers get such objects.
func decodeFlat(obj *wire.Object, into any) error {
	encoded, err := json.Marshal(flat.Value(obj))
	if err != nil {
		return err
	}

	// Decode into the map, because Unstructured.UnmarshalJSON requires a kind.
	if tree, ok := into.(*unstructured.Unstructured); ok {
		into = &tree.Object
	}
	return json.Unmarshal(encoded, into)
}

// decodeView decodes an object into a View. It makes a plan for each call,
// whereas an informer of the view does so only once.
func decodeView(obj *wire.Object, gvk schema.GroupVersionKind, into any) error {
	viewType := reflect.TypeOf(into).Elem()
	plan, err := view.New(viewType)
	if err != nil {
		return err
	}

	if _, err := expectKind(reflect.New(view.KindType(viewType)).Interface(), gvk); err != nil {
		return err
	}
	return plan.Decode(obj, into)
}

// expectKind returns the kind of into's type, and an error if that is not gvk.
// It knows only the built-in types, and returns gvk for all others.
func expectKind(into any, gvk schema.GroupVersionKind) (schema.GroupVersionKind, error) {
	object, ok := into.(runtime.Object)
	_, partial := into.(*metav1.PartialObjectMetadata)
	if !ok || partial {
		// The type says nothing about the kind. PartialObjectMetadata fits all kinds.
		return gvk, nil
	}

	kinds, _, err := scheme.Scheme.ObjectKinds(object)
	if err != nil {
		// Only built-in types can be checked.
		return gvk, nil
	}

	for _, kind := range kinds {
		if gvk.Empty() || kind == gvk {
			return kind, nil
		}
	}
	return gvk, fmt.Errorf("the object is %s %s", gvk.GroupVersion(), gvk.Kind)
}

var errNoKind = errors.New("the object does not name its kind")

// decodeUnstructured decodes an object into a map that has apiVersion and kind.
func decodeUnstructured(
	obj *wire.Object, gvk schema.GroupVersionKind, into *unstructured.Unstructured,
) error {
	// Protobuf has no field names, so it must pass through the generated type.
	if obj.Encoding() == wire.Protobuf {
		object, err := decodeBuiltIn(obj, gvk)
		if err != nil {
			return err
		}
		into.Object, err = runtime.DefaultUnstructuredConverter.ToUnstructured(object)
		if err != nil {
			return err
		}
		into.SetGroupVersionKind(gvk)
		return nil
	}

	if err := decodeTyped(obj, &into.Object); err != nil {
		return err
	}

	// An item of a list may lack its kind, and mere metadata names the wrong one.
	lacksKind := into.GetKind() == "" || into.GetAPIVersion() == ""
	if lacksKind || into.GetKind() == metadataKind {
		if gvk.Empty() {
			return errNoKind
		}
		into.SetGroupVersionKind(gvk)
	}
	return nil
}

// decodeBuiltIn decodes protobuf into client-go's type of a kind.
func decodeBuiltIn(obj *wire.Object, gvk schema.GroupVersionKind) (runtime.Object, error) {
	if gvk.Empty() {
		return nil, errNoKind
	}
	object, err := scheme.Scheme.New(gvk)
	if err != nil {
		return nil, err
	}
	return object, decodeTyped(obj, object)
}

// metadataKind is the kind that objects name under SelectOptions.MetadataOnly.
const metadataKind = "PartialObjectMetadata"
