package codec

import (
	"errors"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/encoding/chunk"
	"github.com/gocampus/hark/internal/encoding/jsondecode"
	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// Differences returns two states of an object in the form of JSON, so that they can be
// compared. It may leave out fields that are equal in both, and leaves out managedFields,
// apiVersion and kind.
//
// goType is a struct with protobuf code, and only its fields are compared. If it is nil,
// both objects must be in JSON.
func Differences(goType reflect.Type, a, b *wire.Object) (x, y map[string]any, err error) {
	a, b = a.WithoutManagedFields(), b.WithoutManagedFields()
	if goType == nil {
		err = errors.Join(jsondecode.Object(a, &x), jsondecode.Object(b, &y))
		for _, name := range []string{"apiVersion", "kind"} {
			delete(x, name)
			delete(y, name)
		}
		return x, y, err
	}

	rawA, errA := protobufOf(goType, a)
	rawB, errB := protobufOf(goType, b)
	if err := errors.Join(errA, errB); err != nil {
		return nil, nil, err
	}

	// Converting to maps costs many times as much as decoding, so shrink the input first.
	rawA, rawB = protobuf.PlanFor(goType).DropEqual(rawA, rawB)
	x, errA = treeOf(goType, rawA)
	y, errB = treeOf(goType, rawB)
	return x, y, errors.Join(errA, errB)
}

// protobufOf returns the bytes of an object in protobuf, whichever encoding it has.
func protobufOf(goType reflect.Type, object *wire.Object) ([]byte, error) {
	if object.Encoding() == wire.Protobuf {
		return object.AppendBytes(nil), nil
	}

	value, canMarshal := reflect.New(goType).Interface().(interface{ Marshal() ([]byte, error) })
	if !canMarshal {
		return nil, errors.New("this type has no form in protobuf")
	}
	if err := jsondecode.Object(object, value); err != nil {
		return nil, err
	}
	return value.Marshal()
}

// treeOf converts a message in protobuf to the form of JSON.
func treeOf(goType reflect.Type, raw []byte) (map[string]any, error) {
	value := reflect.New(goType).Interface().(protobuf.Message)
	if err := protobuf.PlanFor(goType).Decode(raw, value, new(chunk.Strings)); err != nil {
		return nil, err
	}
	return runtime.DefaultUnstructuredConverter.ToUnstructured(value)
}
