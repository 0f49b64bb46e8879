package manager

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// This file decides which kind a write of a static Cache is for. A controller learns that
// from its scheme and from discovery, but a unit test has neither.

// unnamedGroup is given to a custom type whose apiVersion the test does not reveal.
var unnamedGroup = schema.GroupVersion{Group: "hark.test", Version: "v1"}

// headerOf returns the kind and the namespace that an object or a configuration names.
func headerOf(content any) (_ schema.GroupVersionKind, namespace string) {
	var header struct {
		metav1.TypeMeta `json:",inline"`
		Metadata        struct{ Namespace string }
	}

	// The write itself reports content that cannot be encoded.
	if text, err := json.Marshal(content); err == nil {
		_ = json.Unmarshal(text, &header)
	}
	if header.APIVersion == "" || header.Kind == "" {
		return schema.GroupVersionKind{}, header.Metadata.Namespace
	}
	return header.GroupVersionKind(), header.Metadata.Namespace
}

func (r *staticReader) writableKindOf(c *Cache, t reflect.Type, content any) (*watchedKind, error) {
	// A deletion says nothing about the kind, so it must not settle that for a later apply.
	if content == nil {
		r.mu.Lock()
		_, given, err := r.find(t, c.chosenKind)
		r.mu.Unlock()
		if err != nil || len(given) == 0 {
			return r.kindOf(c, t)
		}
	}

	// Apply gives a configuration without a namespace that of its owner. So the lack of one
	// points to a cluster-scoped kind only if the owner has none either.
	named, namespace := headerOf(content)
	hasNamespacedOwner := c.object != nil && c.object.Key().Namespace != ""
	watched, err := r.kindToWrite(c, t, named, namespace != "" || hasNamespacedOwner)
	if err != nil {
		return nil, err
	}
	if watched.isDetached() && namespace != "" {
		// No given object may tell that this namespace exists.
		if err := r.server.CreateNamespace(namespace); err != nil {
			return nil, err
		}
	}
	if object, isObject := content.(metav1.Object); isObject && !reflect.ValueOf(content).IsNil() {
		r.servedKindNamed(watched.kind.GVK).completeIfGiven(object)
	}
	return watched, nil
}

// kindToWrite returns the served kind of a Go type. named and namespaced count only if the
// given objects do not tell the kind and its scope.
func (r *staticReader) kindToWrite(
	c *Cache, t reflect.Type, named schema.GroupVersionKind, namespaced bool,
) (*watchedKind, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	gvk, given, err := r.find(t, c.chosenKind)
	if err != nil {
		return nil, err
	}
	if len(given) > 0 {
		// The server must be able to store the given objects, whatever the write suggests.
		namespaced = hasNamespaces(given)
	}

	if err := r.startServer(); err != nil {
		return nil, fmt.Errorf("hark: NewCache: %w", err)
	}
	gvk = cmp.Or(gvk, r.guessKind(t, named))

	// The objects of this type have been served under the invented kind, and the write would
	// not find them under the one that it names.
	if gvk.GroupVersion() == unnamedGroup && !named.Empty() && named != gvk {
		return nil, fmt.Errorf("hark: set apiVersion and kind in the test's objects of the type %s", t)
	}

	// Later reads of the Go type shall find what is written.
	if written := (staticObject{goType: wholeTypeOf(t), gvk: gvk}); !slices.Contains(r.objects, written) {
		r.objects = append(r.objects, written)
	}
	return r.servedKindOf(c, t, gvk, namespaced)
}

// guessKind returns a kind for a Go type that neither client-go nor the given objects know.
// named is the kind in the content of the write, or empty. The server must be started.
func (r *staticReader) guessKind(t reflect.Type, named schema.GroupVersionKind) schema.GroupVersionKind {
	// Apply refuses a configuration that names another kind than that of its Go type.
	if !named.Empty() {
		return named
	}

	// A test that gives a CRD wants its schema to apply, and by convention a Go type has the
	// name of its kind.
	typeName := wholeTypeOf(t).Name()
	if defined := r.server.DefinedKind(typeName); !defined.Empty() {
		return defined
	}

	// Typed objects seldom have an apiVersion, and a test should not need one just to run.
	return unnamedGroup.WithKind(typeName)
}
