package protobuf

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// IsObject reports whether the plan's type is the struct of an API object with an
// Unmarshal method of its own, so that it can be decoded from protobuf. Objects
// of other types must be requested as JSON.
func (p *Plan) IsObject() bool { return p.isObject }

// isObject computes Plan.IsObject.
//
// It is not enough that the method exists, because it may be promoted from an
// embedded field. It would then read the wrong message, or fill only that
// field. Package reflect does not say whether a method is promoted, so
// isObject requires that t embeds both TypeMeta and ObjectMeta. Each of
// the two has an Unmarshal method, and Go does not promote an ambiguous method.
// So if t still has the method, it is t's own.
func isObject(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || !isMessage(t) {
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
