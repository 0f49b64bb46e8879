package compact

import (
	"errors"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/informer/flat"
	"github.com/gocampus/hark/internal/informer/wire"
)

// A custom type is a Go type from outside k8s.io/api. Its handles have the flat form of the decoded object,
// because JSON is slow to decode. See docs/decisions/0029-custom-resources-are-stored-flat.md.

// newCustomCodec returns the codec for a pointer to a custom type.
func newCustomCodec(pointer reflect.Type) (*codec, error) {
	if pointer.Kind() != reflect.Pointer || !hasObjectMeta(pointer.Elem()) {
		return nil, errors.New("the type does not embed metav1.ObjectMeta")
	}
	return &codec{pointer: pointer, flat: flat.NewCodec(pointer)}, nil
}

// hasObjectMeta reports whether the zero value of a type has metadata, as a bookmark needs it.
func hasObjectMeta(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	field, exists := t.FieldByName("ObjectMeta")
	if !exists || field.Type != reflect.TypeFor[metav1.ObjectMeta]() {
		return false
	}
	_, err := reflect.Zero(t).FieldByIndexErr(field.Index)
	return err == nil
}

func (c *codec) isCustom() bool { return c.flat != nil }

// encodeCustom is encode for a custom type.
func (c *codec) encodeCustom(obj object) *handle {
	bytes := c.flat.Encode(obj)
	if bytes == nil {
		return nil
	}
	h := &handle{codec: c}
	h.bytes.Store(bytes)
	h.share(obj)
	return h
}

// decodeCustomJSON decodes an object as client-go decodes that of an event.
func (c *codec) decodeCustomJSON(sent *wire.Object) (object, error) {
	obj := c.newObject()
	raw := sent.AppendBytes(nil) // an UnmarshalJSON may keep parts of it
	if err := json.Unmarshal(raw, obj); err != nil {
		return nil, err
	}
	obj.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	return obj, nil
}

// copyCustom returns what the object's own DeepCopyObject returns. A hand-written one may change or omit
// fields. So copyCustom calls it, until it has returned an exact copy of this version.
func (h *handle) copyCustom(bytes *wire.Object) runtime.Object {
	decoded := h.decodeAgain(bytes)
	if h.copiesExactly.Load() {
		return decoded
	}
	result := decoded.DeepCopyObject()
	if h.codec.isOwnType(result) {
		encoded := h.codec.flat.Encode(result.(object))
		h.copiesExactly.Store(encoded != nil && encoded.Equal(bytes))
	}
	return result
}
