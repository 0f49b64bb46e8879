package view

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Holder is embedded by kube.SourceOptions, and says which part of each object an informer keeps. It is comparable,
// and its zero value stands for whole objects.
type Holder struct {
	viewType     reflect.Type
	identityOnly bool
}

func (h Holder) held() Holder { return h }

func (h *Holder) heldPointer() *Holder { return h }

// Of returns the view type of a value that embeds Holder, or nil.
func Of(options interface{ held() Holder }) reflect.Type { return options.held().viewType }

// Set sets the view type of a value that embeds Holder. nil means none.
func Set(options interface{ heldPointer() *Holder }, t reflect.Type) {
	options.heldPointer().viewType = t
}

// IsIdentityOnly returns what SetIdentityOnly has set.
func IsIdentityOnly(options interface{ held() Holder }) bool { return options.held().identityOnly }

// SetIdentityOnly is like kube.SourceOptions.MetadataOnly, but the informer keeps only the namespace, name, UID,
// resourceVersion, labels, controlling owner, and the state of a deletion. Annotations can be as large as the object.
func SetIdentityOnly(options interface{ heldPointer() *Holder }, identityOnly bool) {
	options.heldPointer().identityOnly = identityOnly
}

// HasOwnUnmarshal reports whether t is a whole API object with its own Unmarshal. A method that is
// promoted from an embedded field would read the wrong message, or fill only that field. TypeMeta
// and ObjectMeta both have the method, so a struct that embeds both inherits none.
func HasOwnUnmarshal(t reflect.Type) bool {
	if _, ok := reflect.Zero(reflect.PointerTo(t)).Interface().(interface{ Unmarshal([]byte) error }); !ok || t.Kind() != reflect.Struct {
		return false
	}
	embedded := 0
	for f := range t.Fields() {
		if f.Anonymous && (f.Type == reflect.TypeFor[metav1.TypeMeta]() || f.Type == reflect.TypeFor[metav1.ObjectMeta]()) {
			embedded++
		}
	}
	return embedded == 2
}
