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
// into is a pointer to an API type, a view, an unstructured.Unstructured or a
// metav1.PartialObjectMetadata, or for an object in JSON to any struct with
// JSON tags. Decode replaces its content. It sets apiVersion and kind, except in
// a view or a plain struct. A view is a struct with only some fields of a kind.
//
// An Unstructured of a built-in kind has only the fields that this program's
// client-go knows, unless the informer reads JSON: see
// informer.SelectOptions.JSON.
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

	// The decoders merge their input with what the value already holds.
	target.Elem().SetZero()

	if obj.Encoding() == wire.Flat {
		return decodeFlat(obj, gvk, into)
	}
	if tree, ok := into.(*unstructured.Unstructured); ok {
		return decodeUnstructured(obj, gvk, tree)
	}
	if view.Is(into) {
		return decodeView(obj, gvk, into)
	}
	return decodeStruct(obj, gvk, into)
}

// decodeStruct decodes an object into an API type, whose kind it checks and sets,
// or into a plain struct.
func decodeStruct(obj *wire.Object, gvk schema.GroupVersionKind, into any) error {
	kind, err := expectKind(into, gvk)
	if err != nil {
		return err
	}
	if err := decodeTyped(obj, into); err != nil {
		return err
	}

	// Objects in protobuf and the items of a list may not name their kind.
	object, hasKind := into.(interface{ GetObjectKind() schema.ObjectKind })
	if hasKind && !kind.Empty() {
		object.GetObjectKind().SetGroupVersionKind(kind)
	}
	return nil
}

// decodeFlat converts a stored Go value (see package flat) by way of JSON. Only
// observers need that, for the informers behind client-go's interfaces.
func decodeFlat(obj *wire.Object, gvk schema.GroupVersionKind, into any) error {
	encoded, err := json.Marshal(flat.Value(obj))
	if err != nil {
		return err
	}

	// Decode into the map, because Unstructured.UnmarshalJSON requires a kind.
	target := into
	if tree, ok := into.(*unstructured.Unstructured); ok {
		target = &tree.Object
	}
	if err := json.Unmarshal(encoded, target); err != nil {
		return err
	}

	// The values of a typed client do not name their kind.
	object, hasKind := into.(runtime.Object)
	lacksKind := hasKind && object.GetObjectKind().GroupVersionKind().Empty()
	if lacksKind && !gvk.Empty() {
		object.GetObjectKind().SetGroupVersionKind(gvk)
	}
	return nil
}

// decodeView decodes an object into a view. It makes a plan for each call,
// whereas an informer of the view does so only once.
func decodeView(obj *wire.Object, gvk schema.GroupVersionKind, into any) error {
	viewType := reflect.TypeOf(into).Elem()
	plan, err := view.New(viewType)
	if err != nil {
		return err
	}

	// The scheme does not know the view, so check the type that it is a view of.
	whole := reflect.New(view.KindType(viewType)).Interface()
	if _, err := expectKind(whole, gvk); err != nil {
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
		// The type says nothing about the kind. PartialObjectMetadata fits all.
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

// metadataKind is the kind that objects name if only their metadata was
// requested.
const metadataKind = "PartialObjectMetadata"

// decodeUnstructured decodes an object into a map that has apiVersion and kind.
func decodeUnstructured(
	obj *wire.Object, gvk schema.GroupVersionKind, into *unstructured.Unstructured,
) error {
	if obj.Encoding() == wire.Protobuf {
		return decodeUnstructuredProtobuf(obj, gvk, into)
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

// decodeUnstructuredProtobuf is decodeUnstructured for protobuf. That has no field
// names, so it must pass through client-go's type of the kind.
func decodeUnstructuredProtobuf(
	obj *wire.Object, gvk schema.GroupVersionKind, into *unstructured.Unstructured,
) error {
	if gvk.Empty() {
		return errNoKind
	}
	object, err := scheme.Scheme.New(gvk)
	if err != nil {
		return err
	}
	if err := decodeTyped(obj, object); err != nil {
		return err
	}

	into.Object, err = runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return err
	}
	into.SetGroupVersionKind(gvk)
	return nil
}
