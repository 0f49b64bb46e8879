package service

import (
	"errors"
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

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
)

type fieldManager = managedfields.FieldManager

// managerKey identifies a field manager. Each subresource has its own, because
// it ignores other fields.
type managerKey struct {
	kind        *kind.Kind
	subresource string
}

// defaultAndTrack prunes and defaults the object of a request. Then it makes
// the request's manager the owner of the fields that differ from old, which is
// nil for a new object.
func (s *Service) defaultAndTrack(
	t Target, old *object.Version, next runtime.Object, o WriteOptions,
) (runtime.Object, error) {
	if o.tracked {
		return next, nil
	}
	applyDefaults(t.Kind, next)

	if !s.options.TrackFields && (old == nil || len(old.Meta().GetManagedFields()) == 0) {
		metadataOf(next).SetManagedFields(nil)
		return next, nil
	}

	m, err := s.fieldManager(t)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}

	live := t.Kind.New()
	if old != nil {
		live = old.Copy()
	}
	live.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
	next.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
	return m.UpdateNoErrors(live, next, o.Manager), nil
}

// restoreManagedFieldTimes restores the times of managedFields if nothing else
// in the object has changed, so that the write makes no new version.
func restoreManagedFieldTimes(old *object.Version, next runtime.Object) {
	m := metadataOf(next)
	before, after := old.Meta().GetManagedFields(), m.GetManagedFields()
	sameButForTime := func(a, b metav1.ManagedFieldsEntry) bool {
		a.Time = nil
		b.Time = nil
		return equality.Semantic.DeepEqual(a, b)
	}
	if len(after) == 0 || !slices.EqualFunc(before, after, sameButForTime) {
		return
	}

	restored := next.DeepCopyObject()
	metadataOf(restored).SetManagedFields(before)
	if isNoOpUpdate(old, object.New(old.Kind(), restored)) {
		m.SetManagedFields(before)
	}
}

// fieldManager returns the field manager of a kind. It is created on first use,
// because that takes longer than the server's start.
func (s *Service) fieldManager(t Target) (*fieldManager, error) {
	k := managerKey{t.Kind, t.Subresource}

	s.mu.Lock()
	get := s.managers[k]
	if get == nil {
		get = sync.OnceValues(func() (*fieldManager, error) { return newFieldManager(s.kinds, t) })
		s.managers[k] = get
	}
	s.mu.Unlock()

	// Creating a manager is slow, so it happens outside the lock.
	return get()
}

// dropFieldManagers removes the field managers of kinds that are no longer served.
func (s *Service) dropFieldManagers(old []*kind.Kind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.managers, func(k managerKey, _ func() (*fieldManager, error)) bool {
		return slices.Contains(old, k.kind)
	})
}

// newFieldManager returns a field manager for the target's kind and
// subresource.
func newFieldManager(kinds *kind.Registry, t Target) (*fieldManager, error) {
	c := fieldManagerScheme{kind: t.Kind}
	ignored := map[string][]string{}
	for _, k := range kinds.VersionsOf(t.Kind) {
		// The main endpoint of a custom resource knows only its own version, as in
		// the API.
		if k.GVK == t.Kind.GVK || !k.Custom || t.Subresource != "" {
			ignored[k.GVK.GroupVersion().String()] = ignoredFields(k, t.Subresource)
		}
	}

	// Without a schema, the manager deduces the structure from the object.
	// client-go has schemas for the built-in kinds, but not for Scale.
	create, types := managedfields.NewDefaultCRDFieldManager, managedfields.NewDeducedTypeConverter()
	hasSchema := scheme.Scheme.Recognizes(t.Kind.GVK) && !t.Kind.IsUnstructured() &&
		t.Kind != scaleKind
	if hasSchema {
		create = managedfields.NewDefaultFieldManager
		types = applyconfigurations.NewTypeConverter(scheme.Scheme)
	}

	return create(
		types, c, c, c, t.Kind.GVK, t.Kind.GVK.GroupVersion(), t.Subresource,
		excludeFilters(create, rootPath, ignored))
}

// fieldManagerScheme is the part of a scheme that the field manager of a kind
// needs.
type fieldManagerScheme struct {
	kind *kind.Kind
}

// ConvertToVersion implements runtime.ObjectConvertor. The field manager
// converts objects to the versions that their managers have used.
func (c fieldManagerScheme) ConvertToVersion(
	in runtime.Object, target runtime.GroupVersioner,
) (runtime.Object, error) {
	from := in.GetObjectKind().GroupVersionKind()
	to := target.(schema.GroupVersion).WithKind(from.Kind)
	u, isUnstructured := in.(*unstructured.Unstructured)
	if isUnstructured && c.kind.IsUnstructured() {
		if from == to {
			return in, nil
		}
		converted := u.DeepCopy()
		converted.SetGroupVersionKind(c.kind.GVK.GroupKind().WithVersion(to.Version))
		return converted, nil
	}

	// A kind with a Go type has only one version.
	if from != c.kind.GVK || to != from {
		return nil, runtime.NewNotRegisteredErrForKind(kind.SchemeName, to)
	}

	if isUnstructured {
		in = c.kind.New()
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, in); err != nil {
			return nil, err
		}
	}
	in.GetObjectKind().SetGroupVersionKind(to)
	return in, nil
}

// Convert implements runtime.ObjectConvertor.
func (c fieldManagerScheme) Convert(in, out, context any) error {
	return errors.New("service: conversion into a given object is not needed")
}

// ConvertFieldLabel implements runtime.ObjectConvertor.
func (c fieldManagerScheme) ConvertFieldLabel(
	gvk schema.GroupVersionKind, label, value string,
) (string, string, error) {
	return label, value, nil
}

// Default implements runtime.ObjectDefaulter.
func (c fieldManagerScheme) Default(in runtime.Object) { applyDefaults(c.kind, in) }

// New implements runtime.ObjectCreater.
func (c fieldManagerScheme) New(schema.GroupVersionKind) (runtime.Object, error) {
	return emptyObject(c.kind), nil
}

// emptyObject returns an object that has only apiVersion and kind.
func emptyObject(k *kind.Kind) runtime.Object {
	obj := k.New()
	obj.GetObjectKind().SetGroupVersionKind(k.GVK)
	return obj
}
