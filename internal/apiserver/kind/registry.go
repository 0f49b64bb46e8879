package kind

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Registry is the set of kinds that a server serves. It starts with the
// built-in kinds, and changes as CustomResourceDefinitions (CRDs) come and go.
// It also stands in for a runtime.Scheme in apimachinery's serializers. It is
// safe for concurrent use.
type Registry struct {
	mu sync.RWMutex // guards the fields below

	// order holds all kinds, in the order in which they were added.
	order []*Kind

	// resources indexes the kinds by the names that appear in a URL.
	resources map[schema.GroupVersionResource]*Kind

	// kinds indexes the kinds by the apiVersion and kind of their objects.
	kinds map[schema.GroupVersionKind]*Kind

	// types indexes the kinds that have a Go type. It never shrinks, because only
	// the kinds of CRDs are removed, and those have no Go type.
	types map[reflect.Type]*Kind
}

// NewRegistry returns a registry of the built-in kinds.
func NewRegistry() *Registry {
	r := &Registry{
		resources: map[schema.GroupVersionResource]*Kind{},
		kinds:     map[schema.GroupVersionKind]*Kind{},
		types:     map[reflect.Type]*Kind{},
	}

	for _, k := range builtinKinds() {
		if err := r.Add(k); err != nil {
			panic("kind: the table of built-in kinds: " + err.Error())
		}
	}
	return r
}

// Add registers a kind. It fails if the group and version already have a kind
// with the same name or plural. Short names and singulars are not checked.
func (r *Registry) Add(k *Kind) error { return r.Replace(nil, []*Kind{k}) }

// Replace removes the kinds in old and registers those in next. It does both in
// one step, so that a concurrent request never misses a kind that is merely
// being replaced. It sets the Singular of kinds that lack one.
//
// Replace fails and leaves the registry unchanged if a kind in next has no
// version, name or plural, or if its name or plural is taken.
func (r *Registry) Replace(old, next []*Kind) error {
	for _, k := range next {
		isNamed := k.GVK.Version != "" && k.GVK.Kind != "" && k.Plural != ""
		if !isNamed {
			return fmt.Errorf("kind %v: version, kind and plural are required", k.GVK)
		}
		k.Singular = cmp.Or(k.Singular, strings.ToLower(k.GVK.Kind))
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	if err := r.checkNamesFree(old, next); err != nil {
		return err
	}
	for _, k := range old {
		r.remove(k)
	}
	for _, k := range next {
		r.add(k)
	}
	return nil
}

// checkNamesFree returns an error if two kinds would share a name after old is
// replaced by next. The caller holds r.mu.
func (r *Registry) checkNamesFree(old, next []*Kind) error {
	remains := func(k *Kind) bool { return k != nil && !slices.Contains(old, k) }

	for i, k := range next {
		isTaken := remains(r.resources[k.GVR()]) || remains(r.kinds[k.GVK])
		isRepeated := slices.ContainsFunc(next[:i], func(other *Kind) bool {
			return other.GVK == k.GVK || other.GVR() == k.GVR()
		})
		if isTaken || isRepeated {
			return fmt.Errorf("kind %v is registered already", k.GVK)
		}
	}
	return nil
}

// add registers a kind. The caller holds r.mu for writing.
func (r *Registry) add(k *Kind) {
	k.removed = make(chan struct{})
	r.resources[k.GVR()] = k
	r.kinds[k.GVK] = k
	if k.typ != nil {
		r.types[k.typ] = k
	}
	r.order = append(r.order, k)
}

// remove unregisters a kind, if it is registered, and closes its Removed
// channel. The caller holds r.mu for writing.
func (r *Registry) remove(k *Kind) {
	// The pointers are compared, because another kind may have the name by now.
	if r.resources[k.GVR()] != k {
		return
	}

	delete(r.resources, k.GVR())
	delete(r.kinds, k.GVK)
	r.order = slices.DeleteFunc(r.order, func(other *Kind) bool { return other == k })
	close(k.removed)
}

// ByResource returns the kind of a group, version and plural, or nil.
func (r *Registry) ByResource(gvr schema.GroupVersionResource) *Kind {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.resources[gvr]
}

// ByKind returns the kind of that name, or nil.
func (r *Registry) ByKind(gvk schema.GroupVersionKind) *Kind {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.kinds[gvk]
}

// ByObject returns the kind of an object, by its Go type or else by its
// apiVersion and kind. It returns nil if neither is known.
func (r *Registry) ByObject(obj runtime.Object) *Kind {
	r.mu.RLock()
	defer r.mu.RUnlock()

	if t := reflect.TypeOf(obj); t != nil && t.Kind() == reflect.Pointer {
		if k := r.types[t.Elem()]; k != nil {
			return k
		}
	}
	return r.kinds[obj.GetObjectKind().GroupVersionKind()]
}

// All returns the kinds in the order of registration.
func (r *Registry) All() []*Kind {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Clone(r.order)
}

// VersionsOf returns the registered API versions of k's kind, which all share
// the same stored objects. They include k itself unless it has been removed.
func (r *Registry) VersionsOf(k *Kind) []*Kind {
	name := k.StorageName()
	return slices.DeleteFunc(r.All(), func(other *Kind) bool { return other.StorageName() != name })
}

// SchemeName is what a real server calls its scheme in errors about an unknown
// kind. It looks like a position in source code because apimachinery names a
// scheme after the place where it was created.
const SchemeName = "pkg/runtime/scheme.go:111"

// New implements runtime.ObjectCreater for the serializers. Besides the
// registered kinds, it knows the bodies of subresources, such as Scale. It also
// accepts DeleteOptions in any group, because clients send them with the
// apiVersion of the object to be deleted.
func (r *Registry) New(gvk schema.GroupVersionKind) (runtime.Object, error) {
	if gvk.Kind == "DeleteOptions" {
		return &metav1.DeleteOptions{}, nil
	}
	if k := r.ByKind(gvk); k != nil {
		return k.New(), nil
	}
	if t := subresourceTypes[gvk]; t != nil {
		return reflect.New(t).Interface().(runtime.Object), nil
	}
	return nil, runtime.NewNotRegisteredErrForKind(SchemeName, gvk)
}

// ObjectKinds implements runtime.ObjectTyper. For an object of an unregistered
// kind, it returns the kind that the object itself names. The second result
// says whether the type is unversioned, which none is here.
func (r *Registry) ObjectKinds(obj runtime.Object) ([]schema.GroupVersionKind, bool, error) {
	if k := r.ByObject(obj); k != nil {
		return []schema.GroupVersionKind{k.GVK}, false, nil
	}
	if gvk := obj.GetObjectKind().GroupVersionKind(); !gvk.Empty() {
		return []schema.GroupVersionKind{gvk}, false, nil
	}
	return nil, false, runtime.NewNotRegisteredErrForType(SchemeName, reflect.TypeOf(obj))
}

// Recognizes implements runtime.ObjectTyper.
func (r *Registry) Recognizes(gvk schema.GroupVersionKind) bool { return r.ByKind(gvk) != nil }
