package dropin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/chunk"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/jsondecode"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// The informer of a Direct decodes the responses to its requests, and those to
// the process's writes, in place of the user's client. The values must be the
// ones that this client would return. Typed, dynamic and metadata clients
// differ mainly in whether a value keeps its apiVersion and kind. The type of
// the informer's example, which is never nil for a Direct, shows which client
// to imitate.

// decode decodes the object of a watch event, or of the response to a write. An
// unstructured value keeps its apiVersion and kind, and a typed value has them
// cleared. A PartialObjectMetadata gets those of Direct.Kind, which may be
// zero.
func (s *source) decode(object *wire.Object) receivedObject {
	received := s.decodeItem(object, schema.GroupVersionKind{})
	switch value := received.value.(type) {
	case runtime.Unstructured:
		// The kind is part of its content.
	case *metav1.PartialObjectMetadata:
		value.SetGroupVersionKind(s.declaredKind)
	case runtime.Object:
		value.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	}
	return received
}

// decodeItem decodes an item of a list. Unlike decode, it does not clear a kind
// that the item names. implied is the kind of the list without the suffix
// "List", or zero. An unstructured item that names no kind gets Direct.Kind if
// that is set, and otherwise implied.
func (s *source) decodeItem(object *wire.Object, implied schema.GroupVersionKind) receivedObject {
	received := receivedObject{key: object.Key(), version: object.ResourceVersion()}
	example := s.informer.example
	_, isUnstructured := example.(runtime.Unstructured)
	_, isMetadata := example.(*metav1.PartialObjectMetadata)
	switch {
	case s.informer.encoder.mayKeep(object):
		s.decodeBuiltIn(object, &received)
	case isUnstructured:
		received.value, received.err = s.decodeUnstructured(object, implied)
	case isMetadata:
		received.value = new(metav1.PartialObjectMetadata)
		received.err = codec.Decode(s.declaredKind, object, received.value)
	default:
		value := reflect.New(reflect.TypeOf(example).Elem()).Interface().(runtime.Object)
		received.value = value
		received.err = decodeTyped(object, value)
	}

	// The client would drop them too, because an older server sends them anyway.
	if metadata, ok := received.value.(metav1.Object); ok && s.dropsManagedFields.Load() {
		metadata.SetManagedFields(nil)
	}
	return received
}

// decodeBuiltIn decodes an object whose bytes the store could keep.
func (s *source) decodeBuiltIn(object *wire.Object, received *receivedObject) {
	i := s.informer

	// Most objects of a relist are unchanged. They need no decoding, unless a
	// transform could notice that it is not called.
	if i.transformEffect != mayChangeAnything {
		if stored := i.core.Store().GetStored(object.Key()); stored != nil && stored.Equal(object) {
			received.unchanged = stored
			return
		}
	}

	// A value that stays decoded would hold the whole chunk of each string that the
	// transform has kept.
	var strings chunk.Strings
	if i.encoder.hasKeptDecoded.Load() {
		strings = chunk.Separate()
	}

	var value metav1.Object
	object.WithBytes(func(raw []byte) { value, received.err = i.encoder.decodeWire(raw, &strings) })
	if received.err != nil {
		received.err = codec.DecodeError(object, value, received.err)
	}
	received.value = value
	received.encoded = object
	received.hasManagedFields = len(value.GetManagedFields()) > 0
	received.long.Strings = strings.LongText()
}

// checkOnly takes the place of decode or decodeItem for an object of the first list, if
// none of the program's functions is about to need its value. The handlers get that list
// only at its end, by when the value would have been freed. ok is false if the object must
// be decoded, or might be malformed.
//
// object must come from a reader with readerOptions, which has already done the work of a
// transform that only strips managedFields.
func (s *source) checkOnly(object *wire.Object) (received receivedObject, ok bool) {
	i := s.informer
	needsValue := i.transformEffect == mayChangeAnything || i.indexesValues.Load() || i.shard != nil
	if !i.encoder.mayKeep(object) || needsValue || i.HasSynced() {
		return received, false
	}

	received = receivedObject{key: object.Key(), version: object.ResourceVersion(), encoded: object}
	object.WithBytes(func(raw []byte) { received.long.Strings, ok = i.encoder.plan.Check(raw) })
	return received, ok && !i.markNeedsValue(object, received.long)
}

// skipsManagedFields reports whether managedFields may be cut out of the bytes before
// these are decoded, because the program could never see them.
func (s *source) skipsManagedFields() bool {
	isDropped := s.dropsManagedFields.Load() || s.informer.transformEffect == stripsManagedFields

	// A type with a decoder of its own could keep them anywhere.
	example := s.informer.example
	_, isUnstructured := example.(*unstructured.Unstructured)
	_, hasObjectMeta := example.(metav1.ObjectMetaAccessor)
	_, decodesItself := example.(json.Unmarshaler)
	return isDropped && (isUnstructured || (hasObjectMeta && !decodesItself))
}

// decodeUnstructured decodes an object as a dynamic client does. The result is
// a plain Unstructured even if the example is a type that embeds one. The value
// is returned even with an error, so that the caller can see whether the kind
// was missing.
func (s *source) decodeUnstructured(
	object *wire.Object, implied schema.GroupVersionKind,
) (*unstructured.Unstructured, error) {
	value := new(unstructured.Unstructured)
	if err := codec.Decode(cmp.Or(s.declaredKind, implied), object, value); err != nil {
		return value, err
	}

	// Without Direct.Kind, the user has chosen the example and the client
	// separately, so they may be for different kinds.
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
		return jsondecode.Object(object, into)
	}

	// Decode sets the kind, but a typed client leaves it empty, because an object
	// in protobuf does not name it.
	err := codec.Decode(schema.GroupVersionKind{}, object, into)
	into.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	return err
}

// isOtherKind reports whether example is an Unstructured that names a kind, and
// object does not have that kind.
func isOtherKind(object, example runtime.Object) bool {
	wanted, ok := example.(*unstructured.Unstructured)
	if !ok || wanted.GroupVersionKind().Empty() {
		return false
	}
	return object.GetObjectKind().GroupVersionKind() != wanted.GroupVersionKind()
}
