package apply

import (
	"maps"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
)

// This package handles objects as trees of JSON values, like those of an Unstructured.

var (
	unstructuredType = reflect.TypeFor[unstructured.Unstructured]()
	metadataType     = reflect.TypeFor[metav1.PartialObjectMetadata]()
)

// fieldsAs returns those fields of an object that a Go type has, without managedFields.
// The result does not depend on whether the object is in JSON or in protobuf.
func fieldsAs(kind kube.Kind, object *wire.Object, goType reflect.Type) (map[string]any, error) {
	typed := reflect.New(goType).Interface()
	if err := codec.Decode(kind.GVK, object, typed); err != nil {
		return nil, err
	}

	// Protobuf knows no empty lists, and no kinds inside an object.
	if message, ok := typed.(protobufMessage); ok && object.Encoding() == wire.JSON && protobuf.PlanFor(goType).IsObject() {
		encoded, err := message.Marshal()
		if err != nil {
			return nil, err
		}
		message.Reset()
		if err := message.Unmarshal(encoded); err != nil {
			return nil, err
		}
	}

	fields, err := contentOf(typed)
	delete(fields, "apiVersion")
	delete(fields, "kind")
	visitMaps(fields["metadata"], func(metadata map[string]any) { delete(metadata, "managedFields") })
	return fields, err
}

// contentOf is like fieldsOf for a decoded object. The result may share memory with it,
// and may lack managedFields.
func contentOf(typed any) (map[string]any, error) {
	if untyped, ok := typed.(*unstructured.Unstructured); ok {
		return untyped.Object, nil
	}

	// Converting managedFields would take the most time.
	if metadata, ok := typed.(metav1.Object); ok {
		defer metadata.SetManagedFields(metadata.GetManagedFields())
		metadata.SetManagedFields(nil)
	}
	return fieldsOf(typed)
}

// protobufMessage is a pointer to a built-in type.
type protobufMessage interface {
	Reset()
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// absent is the value of a field that does not exist, as opposed to null.
type absent struct{}

// fieldOf returns the field at the end of a path of names, or absent.
func fieldOf(object any, path ...string) any {
	for _, name := range path {
		fields, _ := object.(map[string]any)
		field, exists := fields[name]
		if !exists {
			return absent{}
		}
		object = field
	}
	return object
}

// withMetadata returns an object with other metadata. change gets a shallow copy of
// the metadata.
func withMetadata(fields map[string]any, change func(metadata map[string]any)) map[string]any {
	metadata := map[string]any{}
	visitMaps(fields["metadata"], func(old map[string]any) { maps.Copy(metadata, old) })
	change(metadata)

	fields = maps.Clone(fields)
	fields["metadata"] = metadata
	return fields
}

// visitMaps calls visit for a field that is a map, or for each map in a list.
func visitMaps(field any, visit func(map[string]any)) {
	switch field := field.(type) {
	case map[string]any:
		visit(field)
	case []any:
		for _, item := range field {
			visitMaps(item, visit)
		}
	}
}
