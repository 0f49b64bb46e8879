package factory

import (
	"fmt"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/kube"
)

// GVKFor returns the kind to watch with a Go type: the one that the user has
// given, or else the type's own. It fails if the type cannot hold an object of
// that kind. It does not contact the server.
func GVKFor(
	client *kube.Client, goType reflect.Type, given schema.GroupVersionKind,
) (schema.GroupVersionKind, error) {
	if err := CheckTypeArgument(goType); err != nil {
		return given, err
	}

	own, err := client.GVKFor(reflect.New(goType).Interface())
	if given.Empty() {
		return own, err
	}
	if hasOwnKind := err == nil && own.Kind != "PartialObjectMetadata"; !hasOwnKind {
		return given, nil
	}

	// JSON of another kind or version would decode without an error, but lose
	// fields, which an Update would then erase. Compare the Go types, because a
	// scheme may have one type under several kinds.
	types := opaque.Unwrap(client).Scheme.AllKnownTypes()
	if types[given] != types[own] {
		return given, fmt.Errorf("%s has the kind %q, but is used for %q: "+
			"leave out the GVK, use that kind's Go type, or register this one for it in kube.Options.Scheme",
			goType, own, given)
	}
	return given, nil
}

// CheckTypeArgument rejects the Go types that are easily mistaken for that of an
// object.
func CheckTypeArgument(t reflect.Type) error {
	object := reflect.New(t).Interface()
	_, hasListMeta := object.(metav1.ListInterface)
	_, hasObjectMeta := object.(metav1.Object) // Unstructured has both

	switch {
	case t.Kind() == reflect.Pointer:
		return fmt.Errorf("the type argument %s is a pointer: remove the *", t)
	case t.Kind() == reflect.Interface:
		return fmt.Errorf("the type argument %s is an interface: use a struct type, such as corev1.Pod", t)
	case hasListMeta && !hasObjectMeta:
		return fmt.Errorf("the type argument %s is a list: use the type of its items", t)
	}
	return nil
}
