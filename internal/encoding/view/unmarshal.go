package view

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// HasOwnUnmarshal reports whether t is a whole API object with its own
// Unmarshal. A method that is promoted from an embedded field would read the
// wrong message, or fill only that field. TypeMeta and ObjectMeta both have the
// method, so a struct that embeds both inherits none.
func HasOwnUnmarshal(t reflect.Type) bool {
	_, hasUnmarshal := reflect.Zero(reflect.PointerTo(t)).Interface().(protobufDecoder)
	if !hasUnmarshal || t.Kind() != reflect.Struct {
		return false
	}

	embedded := 0
	for f := range t.Fields() {
		isMeta := f.Type == reflect.TypeFor[metav1.TypeMeta]() ||
			f.Type == reflect.TypeFor[metav1.ObjectMeta]()
		if f.Anonymous && isMeta {
			embedded++
		}
	}
	return embedded == 2
}
