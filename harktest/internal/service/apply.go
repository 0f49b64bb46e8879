package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/client-go/applyconfigurations"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/internal/mvcc"
)

type fieldManager = managedfields.FieldManager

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
	return get()
}

func newFieldManager(kinds *kind.Registry, t Target) (*fieldManager, error) {
	c := fieldManagerScheme{kinds: kinds, custom: t.Kind.CustomResources()}
	gv := t.Kind.GVK.GroupVersion()
	if scheme.Scheme.Recognizes(t.Kind.GVK) && !t.Kind.IsUnstructured() {
		types := applyconfigurations.NewTypeConverter(scheme.Scheme)
		return managedfields.NewDefaultFieldManager(types, c, c, c, t.Kind.GVK, gv, t.Subresource, nil)
	}
	types := managedfields.NewDeducedTypeConverter()
	if c.custom != nil {
		if known := c.custom.TypeConverter(); known != nil {
			types = known
		}
	}
	return managedfields.NewDefaultCRDFieldManager(types, c, c, c, t.Kind.GVK, gv, t.Subresource, nil)
}

// fieldManagerScheme is the part of a scheme that a field manager needs. A stored built-in
// kind has one version, so only custom resources are converted to other versions: to those
// that managers have used.
type fieldManagerScheme struct {
	kinds  *kind.Registry
	custom kind.CustomResources // nil for none
}

// ConvertToVersion implements runtime.ObjectConvertor.
func (c fieldManagerScheme) ConvertToVersion(in runtime.Object, gv runtime.GroupVersioner) (runtime.Object, error) {
	u, ok := in.(*unstructured.Unstructured)
	if !ok {
		return in, nil
	}
	if version, ok := gv.(schema.GroupVersion); ok && c.custom != nil && version != u.GroupVersionKind().GroupVersion() {
		return c.custom.Convert(u.DeepCopy(), version.Version)
	}
	k := c.kinds.ByKind(u.GroupVersionKind())
	if k == nil {
		return nil, runtime.NewNotRegisteredErrForKind(kind.SchemeName, u.GroupVersionKind())
	}
	if k.IsUnstructured() {
		return in, nil
	}
	out := k.New()
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, out); err != nil {
		return nil, err
	}
	out.GetObjectKind().SetGroupVersionKind(k.GVK)
	return out, nil
}

// Convert implements runtime.ObjectConvertor.
func (c fieldManagerScheme) Convert(in, out, context any) error {
	return errors.New("service: conversion into a given object is not needed")
}

// ConvertFieldLabel implements runtime.ObjectConvertor.
func (c fieldManagerScheme) ConvertFieldLabel(gvk schema.GroupVersionKind, label, value string) (string, string, error) {
	return label, value, nil
}

// Default implements runtime.ObjectDefaulter.
func (c fieldManagerScheme) Default(in runtime.Object) {
	if k := c.kinds.ByObject(in); k != nil { // otherwise it is no longer served
		applyDefaults(k, in)
	}
}

// New implements runtime.ObjectCreater.
func (c fieldManagerScheme) New(gvk schema.GroupVersionKind) (runtime.Object, error) {
	obj, err := c.kinds.New(gvk)
	if err == nil {
		obj.GetObjectKind().SetGroupVersionKind(gvk)
	}
	return obj, err
}

// trackCreatedFields records who owns the fields of a new object.
func (s *Service) trackCreatedFields(t Target, obj runtime.Object, o WriteOptions) (runtime.Object, error) {
	if o.applied {
		return obj, nil
	}
	if !s.options.TrackFields {
		return clearManagedFields(obj), nil
	}
	m, err := s.fieldManager(t)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	empty, err := fieldManagerScheme{kinds: s.kinds}.New(t.Kind.GVK)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	obj.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
	return m.UpdateNoErrors(empty, clearManagedFields(obj), o.Manager), nil
}

// trackUpdatedFields records the owners of changed fields, for an object that has
// managedFields.
func (s *Service) trackUpdatedFields(t Target, old *object.Version, next runtime.Object, o WriteOptions) (runtime.Object, error) {
	if o.applied {
		return next, nil
	}
	if !s.options.TrackFields && len(old.Meta().GetManagedFields()) == 0 {
		return clearManagedFields(next), nil
	}
	m, err := s.fieldManager(t)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	live := old.Copy()
	if t.Subresource == "" && t.Kind.Status {
		restoreField(live, next, "status") // its changes come from the server, not from the manager
	}
	live.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
	next.GetObjectKind().SetGroupVersionKind(t.Kind.GVK)
	tracked := m.UpdateNoErrors(live, next, o.Manager)
	if t.Subresource == "scale" {
		clearScaleManagerTimestamps(tracked)
	}
	return tracked, nil
}

// clearScaleManagerTimestamps removes the times of fields set by scaling, as the API does.
func clearScaleManagerTimestamps(obj runtime.Object) {
	m, err := meta.Accessor(obj)
	if err != nil {
		return
	}
	fields := m.GetManagedFields()
	for i := range fields {
		if fields[i].Subresource == "scale" {
			fields[i].Time = nil
		}
	}
	m.SetManagedFields(fields)
}

func clearManagedFields(obj runtime.Object) runtime.Object {
	if m, err := meta.Accessor(obj); err == nil && len(m.GetManagedFields()) > 0 {
		m.SetManagedFields(nil)
	}
	return obj
}

// Apply is a server-side apply. It creates the object, or merges the manager's
// fields into it. created reports which.
func (s *Service) Apply(t Target, body []byte, o WriteOptions) (version *object.Version, created bool, err error) {
	wanted, err := parseApplyBody(t, body, o)
	if err != nil {
		return nil, false, err
	}
	if t.Kind.ToHub != nil {
		return nil, false, BadRequest("apply of %s is served in version %s only", t.Kind.Plural, t.Kind.StorageKind().GVK.GroupVersion())
	}
	o.applied = true
	for {
		version, created, err = s.apply(t, wanted, o)
		if !errors.Is(err, mvcc.ErrConflict) && !(created && apierrors.IsAlreadyExists(err)) {
			return version, created, err
		}
	}
}

// parseApplyBody reads and checks the body of an apply.
func parseApplyBody(t Target, body []byte, o WriteOptions) (*unstructured.Unstructured, error) {
	wanted := &unstructured.Unstructured{}
	err := yaml.Unmarshal(body, &wanted.Object, func(d *json.Decoder) *json.Decoder { d.UseNumber(); return d })
	if err == nil {
		err = utiljson.ConvertMapNumbers(wanted.Object, 0) // to int64, like other requests
	}
	if err != nil {
		return nil, BadRequest("error encoding patch: %v", strings.TrimPrefix(err.Error(), "error converting YAML to JSON: "))
	}
	switch {
	case o.Manager == "":
		return nil, BadRequest("PatchOptions.meta.k8s.io \"\" is invalid: fieldManager: Required value: is required for apply patch")
	case wanted.GroupVersionKind() != t.Kind.GVK && t.Subresource != "scale":
		return nil, BadRequest("invalid object type: %v", wanted.GroupVersionKind())
	case wanted.GetName() != "" && wanted.GetName() != t.Name:
		return nil, BadRequest("the name of the object (%s) does not match the name on the URL (%s)", wanted.GetName(), t.Name)
	case len(wanted.GetManagedFields()) > 0:
		return nil, BadRequest("metadata.managedFields must be nil")
	}
	if err := object.CheckMeta(wanted); err != nil { // the API returns an internal error here
		return nil, fmt.Errorf("failed to create typed patch object (%s; %s): %w", t.Key(), t.Kind.GVK, err)
	}
	if wanted.GetNamespace() != "" { // without one it stays without until it is created
		return wanted, setOrCheckNamespace(t, wanted)
	}
	return wanted, nil
}

func (s *Service) apply(t Target, wanted *unstructured.Unstructured, o WriteOptions) (*object.Version, bool, error) {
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

func (s *Service) createByApply(t Target, m *fieldManager, wanted *unstructured.Unstructured, o WriteOptions) (*object.Version, error) {
	empty, err := fieldManagerScheme{kinds: s.kinds}.New(t.Kind.GVK)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	obj, err := m.Apply(empty, wanted.DeepCopy(), o.Manager, o.Force)
	if err != nil {
		return nil, err
	}
	accessor, err := meta.Accessor(obj)
	if err != nil {
		return nil, fmt.Errorf("service: apply made no object: %w", err)
	}
	if accessor.GetName() == "" {
		return nil, CheckName(obj, t)
	}
	if accessor.GetUID() != "" {
		return nil, t.conflictError(errors.New("uid mismatch: the provided object specified uid " + string(accessor.GetUID()) + ", and no existing object was found"))
	}
	accessor.SetResourceVersion("") // the API ignores it if there is no object
	return s.Create(t, obj, o)
}
