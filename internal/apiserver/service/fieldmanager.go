package service

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/client-go/applyconfigurations"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/openapi"
)

// A fieldManager maintains metadata.managedFields, which records the client
// that owns each field, and merges the bodies of server-side applies. It is the
// implementation that a real server uses. This file creates one for each kind
// and subresource, and calls it for writes other than applies.
type fieldManager = managedfields.FieldManager

// managerKey identifies a field manager. Each subresource has its own, because
// each ignores a different set of fields.
type managerKey struct {
	kind        *kind.Kind
	subresource string
}

// defaultAndTrack prunes next, the object of a request, sets its defaults, and
// tracks its fields: it records in managedFields that o.Manager owns the fields
// that differ from old. old is nil for a new object. The caller must go on with
// the returned object.
//
// If o.skipDefaultAndTrack is set, next is returned unchanged.
func (s *Service) defaultAndTrack(
	t Target, old *object.Version, next runtime.Object, o WriteOptions,
) (runtime.Object, error) {
	if o.skipDefaultAndTrack {
		return next, nil
	}

	// The decoder has pruned and reported the unknown fields of a request, but a test
	// also writes objects directly.
	_ = t.Kind.Prune(next)
	applyDefaults(t.Kind, next)

	// Without Options.TrackFields, tracking begins when an object first has
	// managedFields, usually from an apply. Until then, any that the client sends
	// are dropped.
	hasManagers := old != nil && len(old.Meta().GetManagedFields()) > 0
	if !s.options.TrackFields && !hasManagers {
		metadataOf(next).SetManagedFields(nil)
		return next, nil
	}

	manager, err := s.fieldManagerFor(t)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}

	// The field manager needs the apiVersion and kind, which stored objects with a
	// Go type lack. A stored object is shared, so they are set in a copy.
	live := t.Kind.New()
	if old != nil {
		live = old.Copy()
	}
	live.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
	next.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
	return manager.UpdateNoErrors(live, next, o.Manager), nil
}

// restoreManagedFieldTimes gives next the managedFields of old if the two
// objects differ only in the times of those entries. The field manager may
// renew a time for a change that the server then undoes, and that alone must
// not give the object a new resourceVersion.
func restoreManagedFieldTimes(old *object.Version, next runtime.Object) {
	m := metadataOf(next)
	before := old.Meta().GetManagedFields()
	after := m.GetManagedFields()
	sameButForTime := func(a, b metav1.ManagedFieldsEntry) bool {
		a.Time = nil
		b.Time = nil
		return equality.Semantic.DeepEqual(a, b)
	}
	if len(after) == 0 || !slices.EqualFunc(before, after, sameButForTime) {
		return
	}

	// The entries differ at most in their times. Try the old ones on a copy,
	// because the new times must stay if any other field has changed.
	restored := next.DeepCopyObject()
	metadataOf(restored).SetManagedFields(before)
	if isNoOpUpdate(old, object.New(old.Kind(), restored)) {
		m.SetManagedFields(before)
	}
}

// fieldManagerFor returns the field manager of the target's kind and
// subresource. It is created on first use, because creating one takes longer
// than starting the server.
func (s *Service) fieldManagerFor(t Target) (*fieldManager, error) {
	key := managerKey{kind: t.Kind, subresource: t.Subresource}

	s.managersMu.Lock()
	get := s.managers[key]
	if get == nil {
		get = sync.OnceValues(func() (*fieldManager, error) { return newFieldManager(s.kinds, t) })
		s.managers[key] = get
	}
	s.managersMu.Unlock()

	// Creating a manager is slow, so it happens outside the lock.
	return get()
}

// dropFieldManagers removes the field managers of old, the kinds of a CRD that
// are about to be replaced or removed.
func (s *Service) dropFieldManagers(old []*kind.Kind) {
	s.managersMu.Lock()
	defer s.managersMu.Unlock()
	maps.DeleteFunc(s.managers, func(key managerKey, _ func() (*fieldManager, error)) bool {
		return slices.Contains(old, key.kind)
	})
}

// newFieldManager returns a field manager for the target's kind and
// subresource.
func newFieldManager(kinds *kind.Registry, t Target) (*fieldManager, error) {
	newManager := managedfields.NewDefaultCRDFieldManager
	if hasBuiltinSchema(t.Kind) {
		newManager = managedfields.NewDefaultFieldManager
	}
	typeConverter, err := typeConverterOf(t.Kind)
	if err != nil {
		return nil, fmt.Errorf("the schema of %s is invalid: %w", t.Kind.GVK.GroupKind(), err)
	}

	// One value serves as the converter, defaulter and creator of objects.
	objects := fieldManagerScheme{kind: t.Kind}
	filters := excludeFilters(newManager, rootPath, ignoredFieldsByVersion(kinds, t))
	return newManager(
		typeConverter, objects, objects, objects,
		t.Kind.GVK, t.Kind.GVK.GroupVersion(), t.Subresource, filters)
}

// typeConverterOf returns the structure of a kind, for its field managers.
func typeConverterOf(k *kind.Kind) (managedfields.TypeConverter, error) {
	if hasBuiltinSchema(k) {
		return applyconfigurations.NewTypeConverter(scheme.Scheme), nil
	}
	return openapi.TypeConverter(k)
}

// hasBuiltinSchema reports whether client-go has a schema for k. It has those
// of the built-in kinds, but none for Scale.
func hasBuiltinSchema(k *kind.Kind) bool {
	return scheme.Scheme.Recognizes(k.GVK) && !k.IsUnstructured() && k != scaleKind
}

// ignoredFieldsByVersion returns, for each apiVersion, the fields that a client
// does not come to own by writing to the target.
func ignoredFieldsByVersion(kinds *kind.Registry, t Target) map[string][]string {
	ignored := map[string][]string{}
	for _, k := range kinds.VersionsOf(t.Kind) {
		// As in the API, the main endpoint of a custom resource knows only its own
		// version.
		ownVersionOnly := k.Custom && t.Subresource == ""
		if ownVersionOnly && k.GVK != t.Kind.GVK {
			continue
		}
		ignored[k.GVK.GroupVersion().String()] = ignoredFields(k, t.Subresource)
	}
	return ignored
}

// fieldManagerScheme stands in for a runtime.Scheme in the field manager of one
// kind. It converts and creates objects of that kind, and sets their defaults.
type fieldManagerScheme struct {
	kind *kind.Kind
}

// ConvertToVersion implements runtime.ObjectConvertor. Each entry of
// managedFields names the API version in which it was written, and the field
// manager converts the object to that version to compare it.
func (s fieldManagerScheme) ConvertToVersion(
	in runtime.Object, target runtime.GroupVersioner,
) (runtime.Object, error) {
	from := in.GetObjectKind().GroupVersionKind()
	to := target.(schema.GroupVersion).WithKind(from.Kind)

	// The versions of a custom resource differ only in their apiVersion.
	u, isUnstructured := in.(*unstructured.Unstructured)
	if isUnstructured && s.kind.IsUnstructured() {
		if from == to {
			return in, nil
		}
		converted := u.DeepCopy()
		converted.SetGroupVersionKind(s.kind.GVK.GroupKind().WithVersion(to.Version))
		return converted, nil
	}

	// A kind with a Go type has only one version.
	if from != s.kind.GVK || to != from {
		return nil, runtime.NewNotRegisteredErrForKind(kind.SchemeName, to)
	}

	// The field manager's merge yields an unstructured object, which must get
	// the kind's Go type back.
	if isUnstructured {
		in = s.kind.New()
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, in); err != nil {
			return nil, err
		}
	}
	in.GetObjectKind().SetGroupVersionKind(to)
	return in, nil
}

// Convert implements runtime.ObjectConvertor. It always fails, because the
// field manager uses only ConvertToVersion.
func (s fieldManagerScheme) Convert(in, out, context any) error {
	return errors.New("service: conversion into a given object is not needed")
}

// ConvertFieldLabel implements runtime.ObjectConvertor.
func (s fieldManagerScheme) ConvertFieldLabel(
	gvk schema.GroupVersionKind, label, value string,
) (string, string, error) {
	return label, value, nil
}

// Default implements runtime.ObjectDefaulter.
func (s fieldManagerScheme) Default(in runtime.Object) { applyDefaults(s.kind, in) }

// New implements runtime.ObjectCreater.
func (s fieldManagerScheme) New(schema.GroupVersionKind) (runtime.Object, error) {
	return emptyObject(s.kind), nil
}

// emptyObject returns an object that has only apiVersion and kind.
func emptyObject(k *kind.Kind) runtime.Object {
	obj := k.New()
	obj.GetObjectKind().SetGroupVersionKind(k.GVK)
	return obj
}
