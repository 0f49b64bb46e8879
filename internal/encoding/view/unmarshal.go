package view

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/protobuf"
)

// HasOwnUnmarshal reports whether t is the struct of an API object with an
// Unmarshal method of its own, so that it can be decoded from protobuf. Objects
// of other types must be requested as JSON.
//
// It is not enough that the method exists, because it may be promoted from an
// embedded field. It would then read the wrong message, or fill only that
// field. Package reflect does not say whether a method is promoted, so
// HasOwnUnmarshal requires that t embeds both TypeMeta and ObjectMeta. Each of
// the two has an Unmarshal method, and Go does not promote an ambiguous method.
// So if t still has the method, it is t's own.
func HasOwnUnmarshal(t reflect.Type) bool {
	_, hasUnmarshal := reflect.Zero(reflect.PointerTo(t)).Interface().(protobuf.Message)
	if !hasUnmarshal || t.Kind() != reflect.Struct {
		return false
	}

	embeddedMetas := 0
	for f := range t.Fields() {
		isMeta := f.Type == reflect.TypeFor[metav1.TypeMeta]() ||
			f.Type == reflect.TypeFor[metav1.ObjectMeta]()
		if f.Anonymous && isMeta {
			embeddedMetas++
		}
	}
	return embeddedMetas == 2
}
