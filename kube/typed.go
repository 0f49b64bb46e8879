package kube

import (
	"errors"
	"reflect"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/informer/wire"
)

// protobufDecoder is implemented by the generated API types.
type protobufDecoder interface{ Unmarshal([]byte) error }

// decodeTyped decodes into a zero value. It does not check the kind.
func decodeTyped(obj *wire.Object, into any) error {
	if obj.Encoding() == wire.JSON {
		return decodeFromCopy(obj, func(raw []byte) error { return json.Unmarshal(raw, into) })
	}
	if !hasOwnUnmarshal(reflect.TypeOf(into).Elem()) {
		return errors.New("this type cannot be decoded from protobuf; use SourceOptions.For or set SourceOptions.JSON")
	}
	return decodeFromCopy(obj, into.(protobufDecoder).Unmarshal)
}

// hasOwnUnmarshal reports whether t is a whole API object with its own Unmarshal. A method that is
// promoted from an embedded field would read the wrong message, or fill only that field. TypeMeta
// and ObjectMeta both have the method, so a struct that embeds both inherits none.
func hasOwnUnmarshal(t reflect.Type) bool {
	if _, ok := reflect.Zero(reflect.PointerTo(t)).Interface().(protobufDecoder); !ok || t.Kind() != reflect.Struct {
		return false
	}
	embedded := 0
	for f := range t.Fields() {
		if f.Anonymous && (f.Type == reflect.TypeFor[metav1.TypeMeta]() || f.Type == reflect.TypeFor[metav1.ObjectMeta]()) {
			embedded++
		}
	}
	return embedded == 2
}

// decodeBuffers are for decodeFromCopy.
var decodeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// maxPooledBuffer keeps the buffers of huge objects out of the pool.
const maxPooledBuffer = 256 << 10

// decodeFromCopy calls decode with a copy of the object's bytes. decode may change but not keep it.
func decodeFromCopy(obj *wire.Object, decode func(raw []byte) error) error {
	buffer := decodeBuffers.Get().(*[]byte)
	raw := obj.AppendBytes((*buffer)[:0])
	err := decode(raw)
	if cap(raw) <= maxPooledBuffer {
		*buffer = raw
		decodeBuffers.Put(buffer)
	}
	return err
}
