package codec

import (
	"errors"
	"reflect"
	"sync"

	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file is the last step of Decode for API types and plain structs. It
// passes an object's bytes to Kubernetes' JSON decoder, or to the generated
// protobuf decoder of the type.

// protobufDecoder is implemented by the generated API types.
type protobufDecoder interface{ Unmarshal([]byte) error }

// decodeTyped decodes an object in JSON or protobuf. into must point to a zero
// value. decodeTyped neither checks nor sets the kind.
func decodeTyped(obj *wire.Object, into any) error {
	if obj.Encoding() == wire.JSON {
		return decodeFromCopy(obj, func(raw []byte) error { return json.Unmarshal(raw, into) })
	}

	// It is not enough that into implements protobufDecoder. A struct that
	// embeds only ObjectMeta inherits an Unmarshal method, which would misread
	// the whole object as an ObjectMeta.
	if !view.HasOwnUnmarshal(reflect.TypeOf(into).Elem()) {
		return errors.New("this type cannot be decoded from protobuf, only from JSON")
	}
	return decodeFromCopy(obj, into.(protobufDecoder).Unmarshal)
}

// decodeBuffers holds the buffers that decodeFromCopy reuses.
var decodeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// maxPooledBuffer is the largest capacity of a buffer that is reused. Without a
// limit, one huge object would leave a huge buffer in the pool.
const maxPooledBuffer = 256 << 10

// decodeFromCopy calls decode with a copy of the object's bytes. A copy is
// needed because a stored object may be compressed, or be a patch of another
// one. decode may modify the bytes, but must not keep them, because their
// buffer is reused.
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
