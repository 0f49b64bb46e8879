package harktest

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file finds the target of an object that a test passes to a method such
// as Server.Get: its kind, namespace and name. A client would put these into
// the URL.

// resolveTarget returns the kind, namespace and name of an object. For a
// namespaced kind, an empty namespace means "default". It fails if obj is nil,
// or if the server does not store its kind.
func (s *Server) resolveTarget(obj Object) (service.Target, error) {
	t, err := s.resolveTargetUnprefixed(obj)
	if err != nil {
		return t, fmt.Errorf("harktest: %w", err)
	}
	return t, nil
}

// resolveTargetUnprefixed is like resolveTarget, but its errors do not begin
// with the package's name. It is for callers that put their own context first.
func (s *Server) resolveTargetUnprefixed(obj Object) (service.Target, error) {
	k, err := s.kindOf(obj)
	if err != nil {
		return service.Target{}, err
	}

	t := service.Target{Kind: k, Name: obj.GetName()}
	if k.Namespaced {
		t.Namespace = cmp.Or(obj.GetNamespace(), metav1.NamespaceDefault)
	}
	return t, nil
}

// kindOf returns the kind of an object, if the server stores it.
func (s *Server) kindOf(obj Object) (*kind.Kind, error) {
	if isNil(obj) {
		return nil, errors.New("the object is nil")
	}

	k := s.kinds.ByObject(obj)
	if k == nil && obj.GetObjectKind().GroupVersionKind().Empty() {
		// The Go type of a custom resource need not be registered. Without
		// apiVersion and kind, it is found by its name.
		k = s.customKindNamed(reflect.Indirect(reflect.ValueOf(obj)).Type().Name())
	}
	if k == nil {
		return nil, unknownKindError(obj)
	}

	// A kind such as TokenReview can only be created. The server answers the
	// request, but keeps no object.
	if !k.SupportsVerb("get") {
		return nil, fmt.Errorf("%s: the server does not store this kind: create it with a client",
			describeTarget(k.GVK.Kind, obj))
	}
	return k, nil
}

// isNil reports whether obj is nil or holds a nil pointer.
func isNil(obj Object) bool {
	if obj == nil {
		return true
	}
	v := reflect.ValueOf(obj)
	return v.Kind() == reflect.Pointer && v.IsNil()
}

// customKindNamed returns the custom kind of a name, or nil unless exactly one
// group and version serves it.
func (s *Server) customKindNamed(name string) *kind.Kind {
	named := slices.DeleteFunc(s.kinds.All(), func(k *kind.Kind) bool {
		isServedCustom := k.Custom && !k.Unserved
		return !isServedCustom || k.GVK.Kind != name
	})
	if len(named) != 1 {
		return nil
	}
	return named[0]
}

// describeTarget formats an object's name for an error.
func describeTarget(kindName string, obj Object) string {
	return cmp.Or(strings.TrimSpace(kindName+" "+obj.GetName()), "object")
}

// unknownKindError returns the error for an unknown kind. For unstructured
// objects it has the same text as kubectl's error.
func unknownKindError(obj Object) error {
	gvk := obj.GetObjectKind().GroupVersionKind()
	if _, ok := obj.(*unstructured.Unstructured); !ok {
		return fmt.Errorf("kind of %T %q is not registered or not unique: "+
			"load its CustomResourceDefinition, and set apiVersion and kind", obj, gvk)
	}
	if gvk.Kind == "" || gvk.Version == "" {
		return fmt.Errorf("%s: apiVersion and kind are required", describeTarget(gvk.Kind, obj))
	}

	err := &meta.NoKindMatchError{GroupKind: gvk.GroupKind(), SearchedVersions: []string{gvk.Version}}
	return fmt.Errorf("%s: %w", describeTarget(gvk.Kind, obj), err)
}
