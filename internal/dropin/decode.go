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
	"github.com/gocampus/hark/kube"
)

// decode decodes the object of an event or a write as the client does. Typed and
// metadata clients remove its kind.
func (s *source) decode(object *wire.Object) arrival {
	a := s.decodeItem(object, schema.GroupVersionKind{})
	switch value := a.value.(type) {
	case runtime.Unstructured:
	case *metav1.PartialObjectMetadata:
		value.SetGroupVersionKind(s.declaredKind)
	case runtime.Object:
		value.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	}
	return a
}

// decodeItem decodes an item of a list as the client does, so it keeps the kind
// that it names. An unstructured item without one gets the implied kind.
func (s *source) decodeItem(object *wire.Object, implied schema.GroupVersionKind) arrival {
	a := arrival{key: object.Key(), version: object.ResourceVersion()}
	example := s.informer.example
	switch example.(type) {
	case runtime.Unstructured:
		value := new(unstructured.Unstructured) // also for a type that embeds it
		a.value = value
		kind := kube.Kind{GVK: cmp.Or(s.declaredKind, implied)}
		a.err = codec.Decode(kind.GVK, object, value)
		if a.err == nil && s.declaredKind.Empty() && isOtherKind(value, example) {
			a.err = fmt.Errorf("the example has the kind %q, but the client returns %q",
				guessKind(example), guessKind(value))
		}
	case *metav1.PartialObjectMetadata:
		a.value = new(metav1.PartialObjectMetadata)
		a.err = codec.Decode(kube.Kind{GVK: s.declaredKind}.GVK, object, a.value)
	default:
		value := reflect.New(reflect.TypeOf(example).Elem()).Interface().(runtime.Object)
		a.value = value
		a.err = decodeTyped(object, value)
	}
	return a
}

// decodeTyped decodes an object into a Go struct, as a typed client does.
func decodeTyped(object *wire.Object, into runtime.Object) error {
	if object.Encoding() == wire.JSON {
		// The bytes are copied, because an UnmarshalJSON may keep parts of its
		// input.
		return json.Unmarshal(object.AppendBytes(nil), into)
	}

	// Decode adds the kind, which an object in protobuf does not name.
	err := codec.Decode(kube.Kind{}.GVK, object, into)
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
