// Package flat writes a Go value as bytes, and reads an equal value back at
// about the cost of a deep copy. Equal means reflect.DeepEqual: nil and empty
// stay distinct, and private fields are kept. A Codec calls no methods of the
// type, except for the getters of its metadata. See
// contributing/decisions/0029-custom-resources-are-stored-flat.md.
//
// For example, take this type and value:
//
//	type App struct {
//		Name string // "web"
//		Spec struct {
//			Paused bool     // false
//			Args   []string // {"-v"}
//		}
//	}
//
// Nested structs are flattened, so its fields are Name, Paused and Args. Those
// that are zero are left out, which leaves eleven bytes:
//
//	1  3 'w' 'e' 'b'    field 1: a string of three bytes
//	3  2  2 '-' 'v'     field 3: one element (0 is nil, 1 is empty), of two bytes
//	0                   the end of the struct
//
// The bytes name neither fields nor types, so they are valid only for the Codec
// that wrote them.
//
// Package reflect cannot set private fields, such as those of a Quantity, so a
// Codec reads and writes fields at their offsets. It takes these from reflect
// at run time, and so adapts when a type changes.
//
// A Codec refuses a value if a copy might behave differently. Such a value has:
//   - a pointer whose address may have a meaning, as in netip.Addr. That is any
//     pointer below a field that is private or has the tag json:"-", and a
//     pointer to a struct in a type that decodes itself. A unique.Handle[string]
//     is accepted, because Decode interns its string again;
//   - an interface with a value that the JSON decoder does not make;
//   - a time with a monotonic clock, or in a zone other than UTC, Local or a
//     fixed one;
//   - a function, a channel, an unsafe.Pointer, or a map whose keys are not
//     strings;
//   - a cycle, more than 1,000 levels, or more than about 16 MiB.
package flat

import (
	"fmt"
	"reflect"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// Codec converts the values of one Go type. It is safe for concurrent use.
type Codec struct {
	pointer reflect.Type
	plan    *plan // of the type that pointer points to
}

// NewCodec returns the Codec for a pointer type.
func NewCodec(pointer reflect.Type) *Codec {
	plansMu.Lock()
	defer plansMu.Unlock()
	return &Codec{pointer: pointer, plan: plans.planFor(pointer.Elem(), transparent)}
}

// All Codecs share their plans, as the decoders of encoding/json do. A program
// may have an informer for each namespace, and the plans of a pod template are
// larger than several objects. The types of the program limit their number.
var (
	plansMu sync.Mutex
	plans   = planner{}
)

// The flat form is wrapped in a protobuf message that has the metadata in its
// usual place, so that package wire can read and compact it like any object.
const (
	metadataField = 1
	valueField    = 2
)

// HeaderOf returns the metadata that can be read from a flat form without
// decoding it.
func HeaderOf(object metav1.Object) metav1.ObjectMeta {
	header := metav1.ObjectMeta{
		Namespace:         object.GetNamespace(),
		Name:              object.GetName(),
		UID:               object.GetUID(),
		ResourceVersion:   object.GetResourceVersion(),
		Labels:            object.GetLabels(),
		DeletionTimestamp: object.GetDeletionTimestamp(),
	}
	if owner := metav1.GetControllerOfNoCopy(object); owner != nil {
		header.OwnerReferences = []metav1.OwnerReference{*owner}
	}
	return header
}

// Encode returns the flat form of an object, or nil if the Codec refuses it. Equal
// objects yield equal bytes. Encode panics if the object is nil or of another type.
func (c *Codec) Encode(object metav1.Object) *wire.Object {
	encoded, _ := c.EncodeWith(HeaderOf(object), object)
	return encoded
}

// EncodeWith is like Encode, but uses the given header instead of the object's own.
// isText is true if long strings make up most of the object: see DecodeText.
func (c *Codec) EncodeWith(
	header metav1.ObjectMeta, object metav1.Object,
) (encoded *wire.Object, isText bool) {
	buffer := buffers.Get().(*[]byte)
	defer release(buffer)

	w := writer{data: (*buffer)[:0]}
	if !w.write(c.plan, c.mustValueOf(object).UnsafePointer()) {
		return nil, false
	}

	// The buffer may have grown, and the pool should get the larger one.
	*buffer = w.data

	isText = w.longText > len(w.data)/2
	return wire.NewFlat(newMessage(&header, w.data), c), isText
}

// newMessage returns a new protobuf message with a header and a written value.
func newMessage(header *metav1.ObjectMeta, value []byte) []byte {
	const framing = 16              // enough for two tags and two lengths
	metadata, _ := header.Marshal() // none of its fields can fail
	raw := make([]byte, 0, len(metadata)+len(value)+framing)

	raw = protowire.AppendTag(raw, metadataField, protowire.BytesType)
	raw = protowire.AppendBytes(raw, metadata)
	raw = protowire.AppendTag(raw, valueField, protowire.BytesType)
	return protowire.AppendBytes(raw, value)
}

// Wrap returns an object that holds a value itself instead of its flat form,
// such as a value that its Codec refuses.
func Wrap(header metav1.ObjectMeta, value any) *wire.Object {
	wrapped := wire.NewFlat(newMessage(&header, nil), value)

	// Keep the object away from the Compactor. As the base of other objects, it
	// would hold the value in memory.
	wrapped.MarkCompact()
	return wrapped
}

// Unwrap returns the value of a result of Wrap, and nil for one of Encode. The
// two differ in their View, which holds either the value or the Codec.
func Unwrap(object *wire.Object) any {
	if _, isEncoded := object.View().(*Codec); isEncoded {
		return nil
	}
	return object.View()
}

// Value decodes a result of Encode, or unwraps one of Wrap.
func Value(object *wire.Object) any {
	if c, isEncoded := object.View().(*Codec); isEncoded {
		return c.Decode(object)
	}
	return object.View()
}

// Decode returns a new object for a result of this Codec's Encode, which may
// have been compacted. The object shares no memory with others, except for
// interned strings.
func (c *Codec) Decode(encoded *wire.Object) metav1.Object {
	buffer := buffers.Get().(*[]byte)
	defer release(buffer)
	*buffer = encoded.AppendBytes((*buffer)[:0])
	return c.decode(&reader{data: valueFieldOf(*buffer)})
}

// DecodeText is like Decode, but takes the result of the encoded object's
// AppendBytes, which must not change afterwards. Long strings point into those
// bytes, so several results share their text, as the results of DeepCopy do.
func (c *Codec) DecodeText(expanded []byte) metav1.Object {
	return c.decode(&reader{data: valueFieldOf(expanded), sharesText: true})
}

// valueFieldOf returns the field of a message that follows its metadata.
func valueFieldOf(message []byte) []byte {
	_, _, metadataSize := protowire.ConsumeField(message)
	value, _ := protowire.ConsumeBytes(message[metadataSize+protowire.SizeTag(valueField):])
	return value
}

func (c *Codec) decode(r *reader) metav1.Object {
	object := reflect.New(c.pointer.Elem())
	r.read(c.plan, object.UnsafePointer())
	return object.Interface().(metav1.Object)
}

// mustValueOf returns the object as a reflect.Value. It panics if the object is
// nil or of another type, because a plan accesses memory without any checks.
func (c *Codec) mustValueOf(object metav1.Object) reflect.Value {
	value := reflect.ValueOf(object)
	if value.Type() != c.pointer || value.IsNil() {
		panic(fmt.Sprintf("flat: got a %T; want a %v that is not nil", object, c.pointer))
	}
	return value
}

// buffers holds the working memory of Encode and Decode.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// release returns a buffer to the pool, unless a huge object has made it grow.
func release(buffer *[]byte) {
	const maxPooled = 256 << 10
	if cap(*buffer) <= maxPooled {
		buffers.Put(buffer)
	}
}
