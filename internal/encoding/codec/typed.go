package codec

import (
	"errors"
	"reflect"
	"sync"

	"github.com/gocampus/hark/internal/encoding/chunk"
	"github.com/gocampus/hark/internal/encoding/jsondecode"
	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file is the last step of Decode for API types and plain structs. It
// passes an object's bytes to the decoder for JSON or for protobuf.

// decodeTyped decodes an object in JSON or protobuf. into must point to a zero
// value. decodeTyped neither checks nor sets the kind.
func decodeTyped(obj *wire.Object, into any) (err error) {
	if obj.Encoding() == wire.JSON {
		return decodeFromCopy(obj, func(raw []byte) error { return jsondecode.Unmarshal(raw, into) })
	}

	plan := ProtobufPlanFor(reflect.TypeOf(into).Elem())
	if plan == nil {
		return errors.New("this type cannot be decoded from protobuf, only from JSON")
	}
	decode := func(raw []byte) error {
		return plan.Decode(raw, into.(protobuf.Message), new(chunk.Strings))
	}
	if !plan.IsBuiltIn() {
		return decodeFromCopy(obj, decode)
	}

	// The decoders of the built-in types leave their input alone.
	obj.WithBytes(func(raw []byte) { err = decode(raw) })
	return err
}

// protobufPlans holds the results of ProtobufPlanFor by their reflect.Type.
var protobufPlans sync.Map

// ProtobufPlanFor returns the plan of an API type, or nil if it has no protobuf code.
func ProtobufPlanFor(t reflect.Type) *protobuf.Plan {
	if plan, isKnown := protobufPlans.Load(t); isKnown {
		return plan.(*protobuf.Plan)
	}

	// It is not enough that the type has an Unmarshal method. A struct that embeds only
	// ObjectMeta inherits one, which would misread the whole object as an ObjectMeta.
	var plan *protobuf.Plan
	if view.HasOwnUnmarshal(t) {
		plan = protobuf.PlanFor(t)
	}
	protobufPlans.Store(t, plan)
	return plan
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
