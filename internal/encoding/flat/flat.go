// Package flat writes a Go value as bytes, its flat form, and reads an equal
// value back. A cache needs that because bytes take less memory than a decoded
// value, but decoding JSON for each read costs several deep copies. Reading the
// flat form costs about one. Packages dropin and copies store objects in this
// form: see contributing/decisions/0029-custom-resources-are-stored-flat.md.
//
// Equal means reflect.DeepEqual: nil and empty stay distinct, and private
// fields are kept. A Codec calls no methods of the type, except for the getters
// of its metadata.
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
// A Codec refuses a value if a copy might behave differently. That is the case
// if the value contains:
//   - a non-nil pointer whose address may have a meaning, as in netip.Addr.
//     That is a pointer below a field that is private or has the tag json:"-",
//     or a pointer to a struct in a type with its own JSON decoder. There are
//     exceptions for Kubernetes' types (see isOpaque), and for
//     unique.Handle[string], whose string Decode interns again;
//   - an interface that holds a type which the JSON decoder does not produce;
//   - a time with a monotonic clock, or in a zone other than UTC, Local or a
//     fixed one;
//   - a non-nil function, channel, unsafe.Pointer, interface with methods, or
//     map whose keys are not strings;
//   - a cycle, more levels than maxDepth, or more bytes than about maxSize.
package flat

import (
	"fmt"
	"reflect"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/chunk"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// Codec converts the values of one Go type. It is safe for concurrent use.
type Codec struct {
	pointerType reflect.Type // such as *corev1.Pod
	plan        *plan        // of the type that pointerType points to
}

// NewCodec returns the Codec for a pointer type that implements metav1.Object.
func NewCodec(pointerType reflect.Type) *Codec {
	plansMu.Lock()
	defer plansMu.Unlock()
	return &Codec{pointerType: pointerType, plan: plans.planFor(pointerType.Elem(), transparent)}
}

// All Codecs share their plans, as the decoders of encoding/json do, because a
// program may have an informer for each namespace, and the plans of a pod
// template take more memory than several objects. Plans are never removed.
// Their number is bounded by the number of types in the program.
var (
	plansMu sync.Mutex
	plans   = planner{}
)

// These are the fields of the protobuf message in which the flat form is
// wrapped. The message has the metadata in the same field as an API object has
// (objectMetadata in package wire), so that package wire can read and compact
// it like any other object.
const (
	metadataField = 1
	valueField    = 2
)

// HeaderOf returns the header of an object: the metadata that is stored in
// front of its flat form, where a store can read it without decoding.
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

// Long has the total lengths of those strings and byte slices of an object that are longer
// than chunk.MaxShort. An interned string counts as bytes, because managedFields may be either.
type Long struct{ Strings, Bytes int }

// EncodeWith is like Encode, but uses the given header instead of the object's
// own. It also measures the object's long values.
func (c *Codec) EncodeWith(header metav1.ObjectMeta, object metav1.Object) (*wire.Object, Long) {
	buffer := buffers.Get().(*[]byte)
	defer release(buffer)

	w := writer{data: (*buffer)[:0]}
	if !w.write(c.plan, c.mustValueOf(object).UnsafePointer()) {
		return nil, Long{}
	}

	// The buffer may have grown, and the pool should get the larger one.
	*buffer = w.data

	return wire.NewFlat(newMessage(&header, w.data), c), w.long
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

// Wrap returns a wire.Object that holds a value itself instead of its flat
// form. It lets a store keep a value that the Codec refuses.
func Wrap(header metav1.ObjectMeta, value any) *wire.Object { return wrap(header, value, nil) }

// wrap puts digest, which may be nil, in the place of the flat form.
func wrap(header metav1.ObjectMeta, value any, digest []byte) *wire.Object {
	wrapped := wire.NewFlat(newMessage(&header, digest), value)

	// Keep the object away from wire.Compactor. If other objects were stored as
	// patches of this one, they would hold the value in memory after its
	// deletion.
	wrapped.MarkCompact()
	return wrapped
}

// Unwrap returns the value that was passed to Wrap, or nil if the object comes
// from Encode. It tells them apart by wire.Object.View, in which Wrap stores
// the value and Encode stores the Codec.
func Unwrap(object *wire.Object) any {
	if _, isEncoded := object.View().(*Codec); isEncoded {
		return nil
	}
	return object.View()
}

// Value returns the Go value of an object. For an object from Encode, that is a
// new copy. For an object from Wrap, it is the wrapped value itself, which all
// callers share.
func Value(object *wire.Object) any {
	if c, isEncoded := object.View().(*Codec); isEncoded {
		return c.Decode(object)
	}
	return object.View()
}

// Decode returns a new object for a result of this Codec's Encode, which may
// have been compacted. The object shares no memory with others, except for
// interned strings and the long strings of a text object: see wire.Text.
func (c *Codec) Decode(encoded *wire.Object) (object metav1.Object) {
	encoded.WithBytesToDecode(func(raw []byte, strings *chunk.Strings) {
		object = c.decode(&reader{data: valueFieldOf(raw), strings: strings})
	})
	return object
}

// valueFieldOf returns the flat form in a result of newMessage. It does not
// check for errors, because the message never leaves the process.
func valueFieldOf(message []byte) []byte {
	_, _, metadataSize := protowire.ConsumeField(message)
	value, _ := protowire.ConsumeBytes(message[metadataSize+protowire.SizeTag(valueField):])
	return value
}

func (c *Codec) decode(r *reader) metav1.Object {
	object := reflect.New(c.pointerType.Elem())
	r.read(c.plan, object.UnsafePointer())
	return object.Interface().(metav1.Object)
}

// mustValueOf returns the object as a reflect.Value. It panics if the object is
// nil or of another type, because a plan accesses memory without any checks.
func (c *Codec) mustValueOf(object metav1.Object) reflect.Value {
	value := reflect.ValueOf(object)
	if value.Type() != c.pointerType || value.IsNil() {
		panic(fmt.Sprintf("flat: got a %T; want a %v that is not nil", object, c.pointerType))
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
