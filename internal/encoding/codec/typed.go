package codec

import (
	"errors"
	"reflect"
	"sync"

	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file is the last step of Decode: it hands an object's bytes to the
// decoder that Kubernetes has for their encoding.

// protobufDecoder is implemented by the generated API types.
type protobufDecoder interface{ Unmarshal([]byte) error }

// decodeTyped decodes an object in JSON or protobuf. into must point to a zero
// value. decodeTyped neither checks nor sets the kind.
func decodeTyped(obj *wire.Object, into any) error {
	if obj.Encoding() == wire.JSON {
		return decodeFromCopy(obj, func(raw []byte) error { return json.Unmarshal(raw, into) })
	}

	// A type assertion would not do: a struct that embeds ObjectMeta inherits an
	// Unmarshal method that reads only an ObjectMeta.
	if !view.HasOwnUnmarshal(reflect.TypeOf(into).Elem()) {
		return errors.New("this type cannot be decoded from protobuf; set SelectOptions.JSON")
	}
	return decodeFromCopy(obj, into.(protobufDecoder).Unmarshal)
}

// decodeBuffers holds the buffers that decodeFromCopy reuses.
var decodeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// maxPooledBuffer keeps the buffers of huge objects out of the pool.
const maxPooledBuffer = 256 << 10

// decodeFromCopy calls decode with a copy of the object's bytes. decode may
// change but not keep it.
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
