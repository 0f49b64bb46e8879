package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/client-go/applyconfigurations"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
)

type fieldManager = managedfields.FieldManager

// managerKey identifies a field manager. Each subresource has its own, because
// it ignores other fields.
type managerKey struct {
	kind        *kind.Kind
	subresource string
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

// Apply is a server-side apply. It creates the object, or merges the manager's
// fields into it. created reports which.
func (s *Service) Apply(
	t Target, body []byte, o WriteOptions,
) (version *object.Version, created bool, err error) {
	wanted, err := parseApplyBody(t, body, o)
	if err != nil {
		return nil, false, err
	}

	// Try again if another client changes or creates the object in the meantime.
	o.tracked = true
	for {
		version, created, err = s.apply(t, wanted, o)
		lostRace := errors.Is(err, mvcc.ErrConflict) || created && apierrors.IsAlreadyExists(err)
		if !lostRace {
			return version, created, err
		}
	}
}

// parseApplyBody reads and checks the body of an apply.
func parseApplyBody(t Target, body []byte, o WriteOptions) (*unstructured.Unstructured, error) {
	wanted := &unstructured.Unstructured{}
	var err error

	// Clients usually send JSON, which is far slower to read as YAML.
	if !json.Valid(body) {
		body, err = yaml.YAMLToJSON(body)
	}
	if err == nil {
		// This decoder turns integers into int64, like those of other requests.
		err = utiljson.Unmarshal(body, &wanted.Object)
	}
	if err != nil {
		return nil, BadRequest(
			"error encoding patch: %v",
			strings.TrimPrefix(err.Error(), "error converting YAML to JSON: "))
	}

	switch {
	case o.Manager == "":
		return nil, BadRequest(
			"PatchOptions.meta.k8s.io \"\" is invalid: fieldManager: Required value: is " +
				"required for apply patch")
	case wanted.GroupVersionKind() != t.Kind.GVK:
		return nil, BadRequest("invalid object type: %v", wanted.GroupVersionKind())
	case wanted.GetName() != "" && wanted.GetName() != t.Name:
		return nil, BadRequest(
			"the name of the object (%s) does not match the name on the URL (%s)",
			wanted.GetName(), t.Name)
	case len(wanted.GetManagedFields()) > 0:
		return nil, BadRequest("metadata.managedFields must be nil")
	}

	// A real server answers this with an internal error, not a bad request.
	if err := object.CheckMeta(wanted); err != nil {
		return nil, fmt.Errorf(
			"failed to create typed patch object (%s; %s): %w", t.Key(), t.Kind.GVK, err)
	}

	// An object without a namespace gets one later, when it is created or
	// updated.
	if wanted.GetNamespace() != "" {
		return wanted, setOrCheckNamespace(t, wanted)
	}
	return wanted, nil
}

// apply makes one attempt at Apply. The boolean is true if it tried to create
// the object.
func (s *Service) apply(
	t Target, wanted *unstructured.Unstructured, o WriteOptions,
) (*object.Version, bool, error) {
	m, err := s.fieldManager(t)
	if err != nil {
		return nil, false, apierrors.NewInternalError(err)
	}

	record := s.store.Get(t.Kind.StorageName(), t.Key())
	if record == nil {
		if t.Subresource != "" {
			return nil, false, t.notFoundError()
		}
		version, err := s.createByApply(t, m, wanted, o)
		return version, true, err
	}

	version, err := s.tryUpdate(t, record, func(current runtime.Object) (runtime.Object, error) {
		current.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
		return m.Apply(current, wanted.DeepCopy(), o.Manager, o.Force)
	}, o)
	return version, false, err
}

// createByApply creates a missing object by applying wanted to an empty one.
func (s *Service) createByApply(
	t Target, m *fieldManager, wanted *unstructured.Unstructured, o WriteOptions,
) (*object.Version, error) {
	obj, err := m.Apply(emptyObject(t.Kind), wanted.DeepCopy(), o.Manager, o.Force)
	if err != nil {
		return nil, err
	}

	accessor := metadataOf(obj)
	if accessor.GetName() == "" {
		return nil, CheckName(obj, t)
	}
	if accessor.GetUID() != "" {
		return nil, t.conflictError(errors.New(
			"uid mismatch: the provided object specified uid " + string(accessor.GetUID()) +
				", and no existing object was found"))
	}
	return s.createMissing(t, obj, o)
}
