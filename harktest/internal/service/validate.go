package service

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
)

// nameValidator returns the validation function for a kind's names.
func nameValidator(k *kind.Kind) validation.ValidateNameFunc {
	switch {
	case k.StorageName() == "namespaces":
		return validation.NameIsDNSLabel
	case k.StorageName() == "services":
		return validation.NameIsDNSLabel
	case k.GVK.Group == "rbac.authorization.k8s.io", k.GVK.Group == "policy":
		return validatePathSegment
	}
	return validation.NameIsDNSSubdomain
}

func validatePathSegment(name string, prefix bool) []string {
	if prefix {
		return content.IsPathSegmentPrefix(name)
	}
	return content.IsPathSegmentName(name)
}

func validateCreate(k *kind.Kind, obj runtime.Object, m metav1.Object) field.ErrorList {
	errs := validateMeta(k, m)
	if definition, ok := obj.(*unstructured.Unstructured); ok && k.StorageName() == crdStorage {
		errs = append(errs, validateDefinitionName(definition)...)
		errs = append(errs, validateSpec(obj)...)
		return append(errs, validateDefinitionStoredVersions(definition)...)
	}
	errs = append(errs, validateSpec(obj)...)
	switch o := obj.(type) {
	case *corev1.Pod:
		errs = append(errs, validateNewPod(&o.Spec, field.NewPath("spec"))...)
	case *batchv1.CronJob:
		if len(o.Name) > maxCronJobName {
			errs = append(errs, field.Invalid(field.NewPath("metadata", "name"), o.Name, fmt.Sprintf("must be no more than %d characters", maxCronJobName)))
		}
	case *batchv1.Job:
		errs = append(errs, validateGeneratedJobSelector(o)...)
	}
	return errs
}

// maxCronJobName leaves space for the names of the jobs.
const maxCronJobName = 52

func validateMeta(k *kind.Kind, m metav1.Object) field.ErrorList {
	path := field.NewPath("metadata")
	errs := validation.ValidateObjectMetaAccessor(m, k.Namespaced, nameValidator(k), path)
	if k.IsUnstructured() {
		return errs
	}
	standard := []string{string(corev1.FinalizerKubernetes), metav1.FinalizerOrphanDependents, metav1.FinalizerDeleteDependents}
	for i, name := range m.GetFinalizers() {
		if !strings.Contains(name, "/") && !slices.Contains(standard, name) {
			errs = append(errs, field.Invalid(path.Child("finalizers").Index(i), name, "name is neither a standard finalizer name nor is it fully qualified"))
		}
	}
	return errs
}

func validateUpdate(t Target, next runtime.Object, m metav1.Object, old *object.Version) field.ErrorList {
	path := field.NewPath("metadata")
	errs := validateMeta(t.Kind, m)
	errs = append(errs, validation.ValidateObjectMetaAccessorUpdate(m, old.Meta(), path)...)
	switch t.Subresource {
	case "":
	case ephemeralPart, resizePart:
		return append(errs, validatePodSubresourceUpdate(t.Subresource, next.(*corev1.Pod), old.Object().(*corev1.Pod))...)
	case "status":
		return append(errs, validateStatus(next, old.Object())...)
	default:
		return errs
	}
	errs = append(errs, validateSpec(next)...)
	return append(errs, validateImmutableByKind(next, old.Object())...)
}

// validateSpec finds the most common mistakes, which would leave an object without
// effect.
func validateSpec(obj runtime.Object) field.ErrorList {
	spec := field.NewPath("spec")
	switch o := obj.(type) {
	case *corev1.Pod:
		return validatePodSpec(&o.Spec, spec)
	case *appsv1.Deployment:
		return validateDeployment(&o.Spec, spec)
	case *appsv1.ReplicaSet:
		return validateWorkload(o.Spec.Replicas, o.Spec.Selector, &o.Spec.Template, spec)
	case *appsv1.StatefulSet:
		return validateWorkload(o.Spec.Replicas, o.Spec.Selector, withClaimVolumes(&o.Spec), spec)
	case *appsv1.DaemonSet:
		return validateWorkload(nil, o.Spec.Selector, &o.Spec.Template, spec)
	case *batchv1.Job:
		return validateJob(&o.Spec, spec)
	case *batchv1.CronJob:
		return validateCronJob(&o.Spec, spec)
	case *autoscalingv2.HorizontalPodAutoscaler:
		return validateAutoscaler(&o.Spec, spec)
	case *corev1.Event:
		return validateEvent(o)
	case *corev1.Secret:
		return validateSecret(o)
	case *corev1.Service:
		return validateService(o, spec)
	case *corev1.ConfigMap:
		return validateConfigMap(o)
	case *unstructured.Unstructured:
		if o.GroupVersionKind().GroupKind() == definitionKind {
			return validateDefinition(o)
		}
	}
	return validateOtherKinds(obj)
}

func validateWorkload(replicas *int32, selector *metav1.LabelSelector, template *corev1.PodTemplateSpec, spec *field.Path) field.ErrorList {
	var errs field.ErrorList
	if replicas != nil {
		errs = append(errs, validation.ValidateNonnegativeField(int64(*replicas), spec.Child("replicas"))...)
	}
	if selector == nil { // which selects nothing
		errs = append(errs, field.Required(spec.Child("selector"), ""),
			field.Invalid(spec.Child("template", "metadata", "labels"), template.Labels, "`selector` does not match template `labels`"))
	} else {
		errs = append(errs, metavalidation.ValidateLabelSelector(selector, metavalidation.LabelSelectorValidationOptions{}, spec.Child("selector"))...)
		errs = append(errs, validateSelectorAndTemplate(selector, template, spec)...)
	}
	errs = append(errs, metavalidation.ValidateLabels(template.Labels, spec.Child("template", "labels"))...)
	pods := spec.Child("template", "spec")
	errs = append(errs, validatePodSpec(&template.Spec, pods)...)
	if policy := template.Spec.RestartPolicy; policy == corev1.RestartPolicyOnFailure || policy == corev1.RestartPolicyNever {
		errs = append(errs, field.NotSupported(pods.Child("restartPolicy"), policy, []corev1.RestartPolicy{corev1.RestartPolicyAlways}))
	}
	return errs
}

func validateSelectorAndTemplate(selector *metav1.LabelSelector, template *corev1.PodTemplateSpec, spec *field.Path) field.ErrorList {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	switch {
	case err != nil:
		return field.ErrorList{field.Invalid(spec.Child("selector"), selector, "invalid label selector")}
	case parsed.Empty():
		return field.ErrorList{field.Invalid(spec.Child("selector"), selector, "empty selector is invalid for deployment")}
	case !parsed.Matches(labels.Set(template.Labels)):
		return field.ErrorList{field.Invalid(spec.Child("template", "metadata", "labels"), template.Labels, "`selector` does not match template `labels`")}
	}
	return nil
}

// validateImmutableByKind checks what may not change.
func validateImmutableByKind(next, old runtime.Object) field.ErrorList {
	switch o := next.(type) {
	case *unstructured.Unstructured:
		if o.GroupVersionKind().GroupKind() == definitionKind {
			return validateDefinitionChange(o, old.(*unstructured.Unstructured))
		}
	case *corev1.Pod:
		return validatePodChange(o, old.(*corev1.Pod))
	case *appsv1.Deployment:
		return validation.ValidateImmutableField(o.Spec.Selector, old.(*appsv1.Deployment).Spec.Selector, field.NewPath("spec", "selector"))
	case *appsv1.ReplicaSet:
		return validation.ValidateImmutableField(o.Spec.Selector, old.(*appsv1.ReplicaSet).Spec.Selector, field.NewPath("spec", "selector"))
	case *appsv1.DaemonSet:
		return validation.ValidateImmutableField(o.Spec.Selector, old.(*appsv1.DaemonSet).Spec.Selector, field.NewPath("spec", "selector"))
	case *appsv1.StatefulSet:
		return validateStatefulSetChange(&o.Spec, &old.(*appsv1.StatefulSet).Spec)
	case *corev1.Node:
		if id := old.(*corev1.Node).Spec.ProviderID; id != "" && o.Spec.ProviderID != id {
			return field.ErrorList{field.Invalid(field.NewPath("spec", "providerID"), nil, "field cannot be modified once set")}
		}
	case *appsv1.ControllerRevision:
		return validation.ValidateImmutableField(o.Data, old.(*appsv1.ControllerRevision).Data, field.NewPath("data"))
	case *batchv1.Job:
		return validateJobChange(o, old.(*batchv1.Job))
	case *corev1.Service:
		return validateServiceChange(&o.Spec, &old.(*corev1.Service).Spec)
	case *corev1.PersistentVolume:
		return validateVolumeChange(&o.Spec, &old.(*corev1.PersistentVolume).Spec)
	case *corev1.PersistentVolumeClaim:
		return validateClaimChange(o, old.(*corev1.PersistentVolumeClaim))
	case *networkingv1.IngressClass:
		return validation.ValidateImmutableField(o.Spec.Controller, old.(*networkingv1.IngressClass).Spec.Controller, field.NewPath("spec", "controller"))
	case *schedulingv1.PriorityClass:
		if o.Value != old.(*schedulingv1.PriorityClass).Value {
			return field.ErrorList{field.Forbidden(field.NewPath("value"), "may not be changed in an update.")}
		}
	case *rbacv1.RoleBinding:
		return validateRoleRef(o.RoleRef, old.(*rbacv1.RoleBinding).RoleRef)
	case *rbacv1.ClusterRoleBinding:
		return validateRoleRef(o.RoleRef, old.(*rbacv1.ClusterRoleBinding).RoleRef)
	case *storagev1.StorageClass:
		return validateStorageClassChange(o, old.(*storagev1.StorageClass))
	case *corev1.ConfigMap:
		before := old.(*corev1.ConfigMap)
		errs := validateImmutable(before.Immutable, "immutable", o.Immutable, before.Immutable)
		errs = append(errs, validateImmutable(before.Immutable, "data", o.Data, before.Data)...)
		return append(errs, validateImmutable(before.Immutable, "binaryData", o.BinaryData, before.BinaryData)...)
	case *corev1.Secret:
		before := old.(*corev1.Secret)
		errs := validation.ValidateImmutableField(o.Type, before.Type, field.NewPath("type"))
		errs = append(errs, validateImmutable(before.Immutable, "immutable", o.Immutable, before.Immutable)...)
		return append(errs, validateImmutable(before.Immutable, "data", o.Data, before.Data)...)
	}
	return nil
}

func validateRoleRef(next, old rbacv1.RoleRef) field.ErrorList {
	return validation.ValidateImmutableField(next, old, field.NewPath("roleRef"))
}

func validateStorageClassChange(next, old *storagev1.StorageClass) field.ErrorList {
	var errs field.ErrorList
	fixed := func(name string, next, old any) {
		if !equality.Semantic.DeepEqual(next, old) {
			errs = append(errs, field.Forbidden(field.NewPath(name), "updates to "+name+" are forbidden."))
		}
	}
	fixed("parameters", next.Parameters, old.Parameters)
	fixed("provisioner", next.Provisioner, old.Provisioner)
	fixed("reclaimPolicy", next.ReclaimPolicy, old.ReclaimPolicy)
	return append(errs, validation.ValidateImmutableField(next.VolumeBindingMode, old.VolumeBindingMode, field.NewPath("volumeBindingMode"))...)
}

func validateImmutable(immutable *bool, name string, next, old any) field.ErrorList {
	if immutable == nil || !*immutable || equality.Semantic.DeepEqual(next, old) {
		return nil
	}
	return field.ErrorList{field.Forbidden(field.NewPath(name), "field is immutable when `immutable` is set")}
}

// validatePodChange rejects changes of a pod's immutable fields.
func validatePodChange(next, old *corev1.Pod) field.ErrorList {
	path := field.NewPath("spec")
	if len(next.Spec.Containers) != len(old.Spec.Containers) {
		return field.ErrorList{field.Forbidden(path.Child("containers"), "pod updates may not add or remove containers")}
	}
	allowed := next.Spec.DeepCopy()
	for i := range allowed.Containers {
		allowed.Containers[i].Image = old.Spec.Containers[i].Image
	}
	for i := range min(len(allowed.InitContainers), len(old.Spec.InitContainers)) {
		allowed.InitContainers[i].Image = old.Spec.InitContainers[i].Image
	}
	allowed.ActiveDeadlineSeconds = old.Spec.ActiveDeadlineSeconds
	allowed.Tolerations = old.Spec.Tolerations
	allowed.SchedulingGates = old.Spec.SchedulingGates
	allowed.EphemeralContainers = old.Spec.EphemeralContainers
	allowed.TerminationGracePeriodSeconds = old.Spec.TerminationGracePeriodSeconds
	if equality.Semantic.DeepEqual(*allowed, old.Spec) {
		return nil
	}
	return field.ErrorList{field.Forbidden(path, fmt.Sprintf("pod updates may not change fields other than %s",
		"`spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,"+
			"`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)"))}
}

// sortedKeys gives errors a stable order.
func sortedKeys[K ~string, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
