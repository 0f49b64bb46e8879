// Package codec converts between stored objects (wire.Object), which hold the
// bytes that the server sent, and the Go types of the API, such as corev1.Pod.
// Each call decodes anew. Package decoded lets readers share the result.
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
// T's kind, which As cannot check. The caller may modify the result, which
// shares only strings with the object. As fails if the object is nil or cannot be
// decoded into T. In the latter case, the error names the object.
//
// For an object in JSON, T may be any struct with JSON tags. For an object in
// protobuf, T must have generated protobuf code, or be a view of such a type. A
// view is a struct with only some fields of a kind: see package view. An
// informer requests an encoding that its own type can be decoded from.
func As[T any](obj *wire.Object) (*T, error) {
	into := new(T)
	if err := Decode(schema.GroupVersionKind{}, obj, into); err != nil {
		return nil, err
	}
	return into, nil
}

// Decode is like As, but decodes into an existing value, whose content it
// replaces. gvk is the kind of the object, or empty if the caller does not know
// it. If gvk is given, Decode fails for the Go type of another built-in kind.
// That check is skipped for an object in the encoding wire.Flat.
//
// into is a pointer to an API type, a view, an unstructured.Unstructured or a
// metav1.PartialObjectMetadata. For an object in JSON, it may point to any
// struct with JSON tags.
//
// The bytes often lack apiVersion and kind, so Decode sets them from gvk, or
// else from the Go type if that is built in. It does not set them in a view, or
// in a struct without TypeMeta.
//
// If an object in protobuf is decoded into an Unstructured, the result has only
// the fields that this program's client-go knows. To get all fields, the
// informer must read JSON, which listwatch.OptionsFor arranges.
func Decode(gvk schema.GroupVersionKind, obj *wire.Object, into any) error {
	if obj == nil {
		return errors.New("decode: there is no object")
	}
	if err := decodeInto(obj, gvk, into); err != nil {
		return DecodeError(obj, into, err)
	}
	return nil
}

// DecodeError adds the object and the type to the error of a decoder.
func DecodeError(obj *wire.Object, into any, err error) error {
	return fmt.Errorf("decode %s at version %s into %T: %w", obj.Key(), obj.ResourceVersion(), into, err)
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

// decodeStruct decodes an object into an API type or a plain struct. For an API
// type, it also checks the kind (see expectKind), and sets it if it is known.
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

// decodeFlat decodes an object in the encoding wire.Flat, in which the
// informers behind client-go's interfaces store their Go values. The stored
// value may have another type than into, so it is converted by way of JSON.
// That is slow, but only observers, such as the dashboard, read those objects
// through Decode.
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

// decodeView decodes an object into a view. It makes a view.Plan for each call,
// so code that decodes many objects should keep a plan of its own.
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

// expectKind checks that the type of into fits an object of the kind gvk, and
// returns the kind that the result should name.
//
// Only the built-in types can be checked, because only they are in client-go's
// scheme. For these, an empty gvk stands for the type's own kind. For all other
// types, expectKind returns gvk.
func expectKind(into any, gvk schema.GroupVersionKind) (schema.GroupVersionKind, error) {
	object, ok := into.(runtime.Object)
	_, partial := into.(*metav1.PartialObjectMetadata)
	if !ok || partial {
		// The type says nothing about the kind. PartialObjectMetadata fits all.
		return gvk, nil
	}

	kinds, _, err := scheme.Scheme.ObjectKinds(object)
	if err != nil {
		// The scheme does not know the type, so it is not a built-in one.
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

// metadataKind is the kind that the server writes into an object, instead of
// the real one, if only the metadata was requested.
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

	// Take the kind from gvk if the bytes do not name it. An item of a list may
	// have no kind, and an object with only its metadata has metadataKind.
	lacksKind := into.GetKind() == "" || into.GetAPIVersion() == ""
	if lacksKind || into.GetKind() == metadataKind {
		if gvk.Empty() {
			return errNoKind
		}
		into.SetGroupVersionKind(gvk)
	}
	return nil
}

// decodeUnstructuredProtobuf is decodeUnstructured for protobuf. Protobuf has
// no field names, so the object is first decoded into client-go's Go type for
// the kind, and then converted to a map.
func decodeUnstructuredProtobuf(
	obj *wire.Object, gvk schema.GroupVersionKind, into *unstructured.Unstructured,
) error {
	if gvk.Empty() {
		return errNoKind
	}
	object, err := newTyped(obj, gvk)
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

// newTyped returns a value into which an object in protobuf can be decoded. A custom kind has
// no type in the scheme, but only its metadata can arrive in protobuf.
func newTyped(obj *wire.Object, gvk schema.GroupVersionKind) (runtime.Object, error) {
	if obj.HasOnlyMetadata() {
		return new(metav1.PartialObjectMetadata), nil
	}
	return scheme.Scheme.New(gvk)
}
