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

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
)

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

// noReplicas is the number of replicas of a custom resource that lacks the
// field, as in the API.
const noReplicas = math.MinInt32

func scaleOfVersion(k *kind.Kind, v *object.Version) (*autoscalingv1.Scale, error) {
	obj, err := v.ObjectAs(k)
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	return scaleOf(k, obj)
}

// scaleOf returns the scale subresource of an object of kind k.
func scaleOf(k *kind.Kind, obj runtime.Object) (*autoscalingv1.Scale, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(obj)
	if err != nil {
		return nil, err
	}

	m := metadataOf(obj)
	scale := &autoscalingv1.Scale{
		TypeMeta: metav1.TypeMeta{APIVersion: "autoscaling/v1", Kind: "Scale"},
		ObjectMeta: metav1.ObjectMeta{
			Name: m.GetName(), Namespace: m.GetNamespace(), UID: m.GetUID(),
			ResourceVersion: m.GetResourceVersion(), CreationTimestamp: m.GetCreationTimestamp(),
		},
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

// selectorText returns a selector as text. Custom resources have text in their
// status, replication controllers have labels, and other kinds a LabelSelector.
func selectorText(fields map[string]any, path string) (string, error) {
	value, found := kind.Lookup(fields, path)
	if path == "" || !found {
		return "", nil
	}

	switch s := value.(type) {
	case string:
		return s, nil
	case map[string]any:
		if s["matchLabels"] == nil && s["matchExpressions"] == nil {
			set := labels.Set{}
			for name, label := range s {
				set[name] = kind.FormatValue(label)
			}
			return labels.FormatLabels(set), nil
		}

		var selector metav1.LabelSelector
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(s, &selector); err != nil {
			return "", err
		}
		parsed, err := metav1.LabelSelectorAsSelector(&selector)
		if err != nil {
			return "", err
		}
		return parsed.String(), nil
	}
	return "", nil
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
	return s.updateScale(t, func(current runtime.Object) (runtime.Object, error) {
		return wanted.DeepCopyObject(),
			t.checkUID(metadataOf(wanted).GetUID(), metadataOf(current).GetUID())
	}, o)
}

// PatchScale changes the number of replicas by a patch of any type.
func (s *Service) PatchScale(t Target, p Patch, o WriteOptions) (*autoscalingv1.Scale, error) {
	if p.Type != types.ApplyYAMLPatchType {
		return s.updateScale(t, func(current runtime.Object) (runtime.Object, error) {
			return s.patchObject(scaleKind.GVK, current, p)
		}, o)
	}

	wanted, err := parseApplyBody(t.scaleTarget(), p.Data, o)
	if err != nil {
		return nil, err
	}
	const rejectUnknown = true
	err = runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(
		wanted.Object, &autoscalingv1.Scale{}, rejectUnknown)
	if err != nil {
		// A real server also answers this with code 500.
		return nil, fmt.Errorf("failed to create typed patch object (/; %v): %w", scaleKind.GVK, err)
	}

	m, err := s.fieldManager(t.scaleTarget())
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	o.tracked = true
	return s.updateScale(t, func(current runtime.Object) (runtime.Object, error) {
		return m.Apply(current, wanted.DeepCopy(), o.Manager, o.Force)
	}, o)
}

// updateScale updates an object by a change of its Scale.
func (s *Service) updateScale(
	t Target, change Transform, o WriteOptions,
) (*autoscalingv1.Scale, error) {
	// changeReplicas records who owns the replicas, so the update of the whole
	// object must not do that again.
	whole := o
	whole.tracked = true
	version, err := s.Update(t, func(current runtime.Object) (runtime.Object, error) {
		return s.changeReplicas(t, current, change, o)
	}, whole)
	if err != nil {
		return nil, err
	}
	return scaleOfVersion(t.Kind, version)
}

// changeReplicas derives the Scale of an object, changes it, and writes the
// result back. The Scale carries the managers of the object's replicas, so that
// an apply detects conflicts with them.
func (s *Service) changeReplicas(
	t Target, obj runtime.Object, change Transform, o WriteOptions,
) (runtime.Object, error) {
	owners := managedfields.NewScaleHandler(
		metadataOf(obj).GetManagedFields(), t.Kind.GVK.GroupVersion(), s.replicasPaths(t.Kind))
	old, err := scaleOf(t.Kind, obj)
	if err == nil {
		old.ManagedFields, err = owners.ToSubresource()
	}
	if err != nil {
		return nil, err
	}

	changed, err := change(old.DeepCopy())
	if err == nil {
		changed, err = s.defaultAndTrack(t.scaleTarget(), object.New(scaleKind, old), changed, o)
	}
	if err != nil {
		return nil, err
	}

	scale := changed.(*autoscalingv1.Scale)
	if scale.Spec.Replicas == noReplicas {
		return nil, BadRequest("the spec replicas field %q cannot be empty", "."+t.Kind.Scale.Spec)
	}
	errs := validateReplicas(scale.Spec.Replicas)
	if err := invalidError(t.scaleTarget(), t.Name, errs); err != nil {
		return nil, err
	}
	if err := setReplicas(obj, t.Kind.Scale.Spec, scale.Spec.Replicas); err != nil {
		return nil, err
	}

	// If the Scale has a resourceVersion, it becomes the precondition of the
	// update.
	m := metadataOf(obj)
	m.SetResourceVersion(cmp.Or(scale.ResourceVersion, m.GetResourceVersion()))
	entries, err := owners.ToParent(scale.ManagedFields)
	m.SetManagedFields(entries)
	return obj, err
}

// replicasPaths returns the path of the replicas in each version of a kind.
func (s *Service) replicasPaths(k *kind.Kind) managedfields.ResourcePathMappings {
	paths := managedfields.ResourcePathMappings{}

	// k is added because the registry may have replaced it in the meantime.
	for _, version := range append(s.kinds.VersionsOf(k), k) {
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
