package dropin

import (
	"cmp"
	"fmt"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// The informer decodes the responses to its requests, and those to the
// process's writes, in the place of the user's client. The values must be the
// ones that this client would return. Typed, dynamic and metadata clients
// differ mainly in whether a value keeps its apiVersion and kind. The type of
// the informer's example shows which of them to imitate.

// decode decodes the object of a watch event or a write. An unstructured value
// keeps its kind, and a typed one loses it. Metadata gets the kind of
// Direct.Kind, which may be zero.
func (s *source) decode(object *wire.Object) arrival {
	a := s.decodeItem(object, schema.GroupVersionKind{})
	switch value := a.value.(type) {
	case runtime.Unstructured:
		// The kind is part of its content.
	case *metav1.PartialObjectMetadata:
		value.SetGroupVersionKind(s.declaredKind)
	case runtime.Object:
		value.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	}
	return a
}

// decodeItem decodes an item of a list, which keeps any kind that it names. An
// unstructured item without one gets implied, the kind that follows from the
// name of the list.
func (s *source) decodeItem(object *wire.Object, implied schema.GroupVersionKind) arrival {
	a := arrival{key: object.Key(), version: object.ResourceVersion()}
	example := s.informer.example
	switch example.(type) {
	case runtime.Unstructured:
		a.value, a.err = s.decodeUnstructured(object, implied)
	case *metav1.PartialObjectMetadata:
		a.value = new(metav1.PartialObjectMetadata)
		a.err = codec.Decode(s.declaredKind, object, a.value)
	default:
		value := reflect.New(reflect.TypeOf(example).Elem()).Interface().(runtime.Object)
		a.value = value
		a.err = decodeTyped(object, value)
	}
	return a
}

// decodeUnstructured decodes an object as a dynamic client does, even if the
// example only embeds an Unstructured. It also returns the value along with an
// error, so that the caller can see whether the kind was missing.
func (s *source) decodeUnstructured(
	object *wire.Object, implied schema.GroupVersionKind,
) (*unstructured.Unstructured, error) {
	value := new(unstructured.Unstructured)
	if err := codec.Decode(cmp.Or(s.declaredKind, implied), object, value); err != nil {
		return value, err
	}

	example := s.informer.example
	if s.declaredKind.Empty() && isOtherKind(value, example) {
		return value, fmt.Errorf("the example has the kind %q, but the client returns %q",
			guessKind(example), guessKind(value))
	}
	return value, nil
}

// decodeTyped decodes an object into a Go struct, as a typed client does.
func decodeTyped(object *wire.Object, into runtime.Object) error {
	if object.Encoding() == wire.JSON {
		// The bytes are copied, because an UnmarshalJSON may keep parts of its
		// input.
		return json.Unmarshal(object.AppendBytes(nil), into)
	}

	// Decode sets the kind, but a typed client leaves it empty, because an object
	// in protobuf does not name it.
	err := codec.Decode(schema.GroupVersionKind{}, object, into)
	into.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	return err
}

// isOtherKind reports whether an object lacks the kind that an unstructured
// example names.
func isOtherKind(object, example runtime.Object) bool {
	wanted, ok := example.(*unstructured.Unstructured)
	if !ok || wanted.GroupVersionKind().Empty() {
		return false
	}
	return object.GetObjectKind().GroupVersionKind() != wanted.GroupVersionKind()
}
