package service

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/managedfields"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// This file implements the scale subresource, through which kubectl scale and
// autoscalers change the replicas of an object without knowing its kind. A
// Scale is never stored. A read derives it from the object, using the paths in
// kind.Scale. A write derives the Scale in the same way, changes it, and copies
// the number of replicas back to the object.

// GetScale returns the scale subresource of an object.
func (s *Service) GetScale(t Target) (*autoscalingv1.Scale, error) {
	version, err := s.Get(t)
	if err != nil {
		return nil, err
	}

	scale, err := scaleOfVersion(t.Kind, version)
	if err == nil && scale.Spec.Replicas == noReplicas {
		return nil, apierrors.NewInternalError(
			fmt.Errorf("the spec replicas field %q does not exist", "."+t.Kind.Scale.Spec))
	}
	return scale, err
}

// noReplicas is the value of spec.replicas in the Scale of a custom resource
// that lacks the field. Such a Scale cannot be read, and a write must set the
// replicas. A real server uses the same sentinel.
const noReplicas = math.MinInt32

// scaleOfVersion is scaleOf for a stored object, which it converts to kind k.
func scaleOfVersion(k *kind.Kind, v *object.Version) (*autoscalingv1.Scale, error) {
	return scaleOf(k, v.ConvertTo(k).Object())
}

// scaleOf returns the scale subresource of an object of kind k.
func scaleOf(k *kind.Kind, obj runtime.Object) (*autoscalingv1.Scale, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
	if err != nil {
		return nil, err
	}

	m := metadataOf(obj)
	scale := &autoscalingv1.Scale{
		APIVersion: "autoscaling/v1", Kind: "Scale",
		Name:              m.GetName(),
		Namespace:         m.GetNamespace(),
		UID:               m.GetUID(),
		ResourceVersion:   m.GetResourceVersion(),
		CreationTimestamp: m.GetCreationTimestamp(),
	}

	scale.Spec.Replicas = int32At(fields, k.Scale.Spec)
	if _, found := kind.Lookup(fields, k.Scale.Spec); !found && k.IsUnstructured() {
		scale.Spec.Replicas = noReplicas
	}
	scale.Status.Replicas = int32At(fields, k.Scale.Status)
	scale.Status.Selector, err = selectorText(fields, k.Scale.Selector)
	return scale, err
}

// int32At returns the number at a path, or 0 if there is none.
func int32At(fields map[string]any, path string) int32 {
	value, _ := kind.Lookup(fields, path)
	switch n := value.(type) {
	case int64:
		return int32(n)
	case float64:
		return int32(n)
	}
	return 0
}

// selectorText returns the selector at a path as text, or "" if there is none.
// The field has one of three forms: it is text already in a custom resource, a
// map of labels in a replication controller, and a LabelSelector in the other
// kinds.
func selectorText(fields map[string]any, path string) (string, error) {
	value, found := kind.Lookup(fields, path)
	if path == "" || !found {
		return "", nil
	}

	switch selector := value.(type) {
	case string:
		return selector, nil
	case map[string]any:
		if selector["matchLabels"] == nil && selector["matchExpressions"] == nil {
			return formatLabels(selector), nil
		}
		return formatLabelSelector(selector)
	}
	return "", nil
}

// formatLabels formats the decoded JSON of a set of labels as a selector.
func formatLabels(fields map[string]any) string {
	set := labels.Set{}
	for name, value := range fields {
		set[name] = kind.FormatValue(value)
	}
	return labels.FormatLabels(set)
}

// formatLabelSelector formats the decoded JSON of a LabelSelector.
func formatLabelSelector(fields map[string]any) (string, error) {
	var selector metav1.LabelSelector
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &selector); err != nil {
		return "", err
	}
	parsed, err := metav1.LabelSelectorAsSelector(&selector)
	if err != nil {
		return "", err
	}
	return parsed.String(), nil
}

// scaleKind is the kind of the scale subresource's objects.
var scaleKind = func() *kind.Kind {
	k := &kind.Kind{GVK: autoscalingv1.SchemeGroupVersion.WithKind("Scale"), Namespaced: true}
	k.SetType(&autoscalingv1.Scale{})
	return k
}()

// scaleTarget returns the target for the Scale object of t.
func (t Target) scaleTarget() Target {
	return Target{Kind: scaleKind, Namespace: t.Namespace, Name: t.Name, Subresource: "scale"}
}

// ReplaceScale sets the number of replicas to that of the client's Scale.
func (s *Service) ReplaceScale(
	t Target, wanted runtime.Object, o WriteOptions,
) (*autoscalingv1.Scale, error) {
	return s.updateScale(t, replaceWith(t, wanted), o)
}

// PatchScale changes the number of replicas by a patch of any type.
func (s *Service) PatchScale(t Target, p Patch, o WriteOptions) (*autoscalingv1.Scale, error) {
	if p.Type == types.ApplyYAMLPatchType {
		return s.applyScale(t, p.Data, o)
	}
	return s.updateScale(t, func(current runtime.Object) (runtime.Object, error) {
		return s.patchObject(scaleKind.GVK, current, p)
	}, o)
}

// applyScale performs a server-side apply on the Scale of an object.
func (s *Service) applyScale(t Target, body []byte, o WriteOptions) (*autoscalingv1.Scale, error) {
	wanted, err := parseApplyBody(t.scaleTarget(), body, o)
	if err != nil {
		return nil, err
	}

	// The field manager has no schema for Scale, so check the fields here.
	err = runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(
		wanted.Object, &autoscalingv1.Scale{}, true /* returnUnknownFields */)
	if err != nil {
		// A real server also answers this with code 500.
		return nil, fmt.Errorf("failed to create typed patch object (/; %v): %w", scaleKind.GVK, err)
	}

	manager, err := s.fieldManagerFor(t.scaleTarget())
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}

	// manager.Apply records who owns the replicas, so nextScale must not.
	o.skipDefaultAndTrack = true
	return s.updateScale(t, func(current runtime.Object) (runtime.Object, error) {
		return manager.Apply(current, wanted.DeepCopy(), o.Manager, o.Force)
	}, o)
}

// updateScale applies change to the Scale of an object, stores the object with
// the new number of replicas, and returns its new Scale.
func (s *Service) updateScale(
	t Target, change Transform, o WriteOptions,
) (*autoscalingv1.Scale, error) {
	// changeReplicas records who owns the replicas, so the update of the whole
	// object must not do that again.
	objectOptions := o
	objectOptions.skipDefaultAndTrack = true
	version, err := s.Update(t, func(current runtime.Object) (runtime.Object, error) {
		return s.changeReplicas(t, current, change, o)
	}, objectOptions)
	if err != nil {
		return nil, err
	}
	return scaleOfVersion(t.Kind, version)
}

// changeReplicas derives the Scale of obj, applies change to it, and writes the
// new number of replicas back to obj.
//
// Ownership of the replicas is recorded in the managedFields of obj, under a
// path that depends on the kind. changeReplicas translates those entries to the
// Scale and back, so that an apply of the Scale detects a conflict with a
// manager that has set the replicas in the object itself.
func (s *Service) changeReplicas(
	t Target, obj runtime.Object, change Transform, o WriteOptions,
) (runtime.Object, error) {
	ownership := managedfields.NewScaleHandler(
		metadataOf(obj).GetManagedFields(), t.Kind.GVK.GroupVersion(), s.replicasPaths(t.Kind))
	old, err := scaleOf(t.Kind, obj)
	if err != nil {
		return nil, err
	}
	old.ManagedFields, err = ownership.ToSubresource()
	if err != nil {
		return nil, err
	}

	scale, err := s.nextScale(t, old, change, o)
	if err != nil {
		return nil, err
	}
	if err := setReplicas(obj, t.Kind.Scale.Spec, scale.Spec.Replicas); err != nil {
		return nil, err
	}

	// If the Scale has a resourceVersion, it becomes the precondition of the
	// update.
	m := metadataOf(obj)
	m.SetResourceVersion(cmp.Or(scale.ResourceVersion, m.GetResourceVersion()))
	entries, err := ownership.ToParent(scale.ManagedFields)
	m.SetManagedFields(entries)
	return obj, err
}

// nextScale returns the result of changing old, validated and with up-to-date
// managedFields.
func (s *Service) nextScale(
	t Target, old *autoscalingv1.Scale, change Transform, o WriteOptions,
) (*autoscalingv1.Scale, error) {
	changed, err := change(old.DeepCopy())
	if err != nil {
		return nil, err
	}
	changed, err = s.defaultAndTrack(t.scaleTarget(), object.New(scaleKind, old), changed, o)
	if err != nil {
		return nil, err
	}

	scale := changed.(*autoscalingv1.Scale)
	if scale.Spec.Replicas == noReplicas {
		return nil, BadRequest("the spec replicas field %q cannot be empty", "."+t.Kind.Scale.Spec)
	}
	if errs := validateReplicas(scale.Spec.Replicas); len(errs) > 0 {
		return nil, invalidError(t.scaleTarget(), t.Name, errs)
	}
	return scale, nil
}

// replicasPaths returns the path of the replicas in each API version of a kind.
func (s *Service) replicasPaths(k *kind.Kind) managedfields.ResourcePathMappings {
	paths := managedfields.ResourcePathMappings{}

	// k is added because the registry may have replaced it in the meantime.
	for _, version := range append(s.kinds.VersionsOf(k), k) {
		// A version without the scale subresource keeps the empty path.
		path := rootPath
		if version.Scale != nil {
			path = appendPath(rootPath, version.Scale.Spec)
		}
		paths[version.GVK.GroupVersion().String()] = path
	}
	return paths
}

// setReplicas sets the field of an object at a path such as "spec.replicas".
func setReplicas(obj runtime.Object, path string, replicas int32) error {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
	if err != nil {
		return err
	}
	names := strings.Split(path, ".")
	if err := unstructured.SetNestedField(fields, int64(replicas), names...); err != nil {
		return err
	}

	if u, ok := obj.(*unstructured.Unstructured); ok {
		u.Object = fields
		return nil
	}
	return runtime.DefaultUnstructuredConverter.FromUnstructured(fields, obj)
}
