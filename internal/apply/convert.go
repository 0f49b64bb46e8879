package apply

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/kubernetes/scheme"
)

// fieldsOf returns the JSON of an object as a new tree, in which integers are exact.
func fieldsOf(object any) (map[string]any, error) {
	if object == nil || isNil(object) {
		return nil, errors.New("the argument is nil")
	}

	// The converter copies no strings, which matters for a large ConfigMap. But it agrees
	// with package json only for types that follow the conventions of the Kubernetes API.
	if t := reflect.TypeOf(object); t.Kind() == reflect.Pointer && isBuiltInType(t.Elem()) {
		return runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	}

	tree, err := treeOf(contentOrSelf(object))
	fields, isObject := tree.(map[string]any)
	if err == nil && !isObject {
		return nil, errors.New("the JSON of the argument is not an object")
	}
	return fields, err
}

// treeOf returns the JSON of any value as a new tree.
func treeOf(value any) (tree any, err error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	err = utiljson.Unmarshal(text, &tree)
	return tree, err
}

// contentOrSelf returns the map inside of an Unstructured, and any other object as it is.
func contentOrSelf(object any) any {
	if untyped, ok := object.(interface{ UnstructuredContent() map[string]any }); ok {
		return untyped.UnstructuredContent()
	}
	return object
}

// isBuiltInKind reports whether client-go has a Go type for a kind. Programs add their own
// types to its scheme too.
func isBuiltInKind(kind schema.GroupVersionKind) bool {
	goType := scheme.Scheme.AllKnownTypes()[kind]
	return goType != nil && isBuiltInType(goType)
}

// isBuiltInType reports whether t is the type of a built-in kind, or of its configuration.
func isBuiltInType(t reflect.Type) bool {
	return strings.HasPrefix(t.PkgPath(), "k8s.io/api/") ||
		strings.HasPrefix(t.PkgPath(), "k8s.io/client-go/applyconfigurations/")
}

func isNil(pointer any) bool {
	v := reflect.ValueOf(pointer)
	return v.Kind() == reflect.Pointer && v.IsNil()
}
