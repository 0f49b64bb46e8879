package codec

import (
	"errors"
	"reflect"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// protobufDecoder is implemented by the generated API types.
type protobufDecoder interface{ Unmarshal([]byte) error }

// decodeTyped decodes into a zero value. It does not check the kind.
func decodeTyped(obj *wire.Object, into any) error {
	if obj.Encoding() == wire.Flat {
		return convertValue(flat.Value(obj), into)
	}
	if obj.Encoding() == wire.JSON {
		return decodeFromCopy(obj, func(raw []byte) error { return json.Unmarshal(raw, into) })
	}

	if !view.HasOwnUnmarshal(reflect.TypeOf(into).Elem()) {
		return errors.New("this type cannot be decoded from protobuf; set SelectOptions.JSON")
	}
	return decodeFromCopy(obj, into.(protobufDecoder).Unmarshal)
}

// convertValue copies a decoded value into another type, for an observer that
// looks into the cache of a drop-in informer. It does not modify the value.
func convertValue(value, into any) (err error) {
	// These two conversions are much quicker than the detour through JSON.
	if typed, isTyped := value.(metav1.ObjectMetaAccessor); isTyped {
		switch into := into.(type) {
		case *metav1.PartialObjectMetadata:
			meta.AsPartialObjectMetadata(typed.GetObjectMeta()).DeepCopyInto(into)
			return nil
		case *map[string]any:
			*into, err = runtime.DefaultUnstructuredConverter.ToUnstructured(value)
			return err
		}
	}

	raw, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, into)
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
