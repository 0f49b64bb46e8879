package view

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// HasOwnUnmarshal reports whether t is an API object with its own Unmarshal
// method, so that it can be decoded from protobuf. Other types need JSON.
//
// It is not enough that the method exists. One that is promoted from an
// embedded field would read the wrong message, or fill only that field. So t
// must embed both TypeMeta and ObjectMeta. Each of them has an Unmarshal, and
// Go does not promote an ambiguous method, so that of t must be its own.
func HasOwnUnmarshal(t reflect.Type) bool {
	_, hasUnmarshal := reflect.Zero(reflect.PointerTo(t)).Interface().(protobufDecoder)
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
