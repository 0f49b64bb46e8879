package service

import (
	"maps"
	"math"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/gocampus/hark/harktest/internal/kind"
)

var definitionKind = schema.GroupKind{Group: "apiextensions.k8s.io", Kind: "CustomResourceDefinition"}

// setDefault gives a field its default when it has no value.
func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

func setDefaultPointer[T any](field **T, value T) {
	if *field == nil {
		*field = &value
	}
}

// applyDefaults sets the API's defaults for common kinds, and those of the
// definition for custom resources.
func applyDefaults(k *kind.Kind, obj runtime.Object) {
	if k.IsUnstructured() {
		obj.GetObjectKind().SetGroupVersionKind(k.GVK)
	}
	k.SetSchemaDefaults(obj)
	switch o := obj.(type) {
	case *corev1.Pod:
		defaultPod(o)
	case *corev1.Service:
		defaultService(o)
	case *corev1.Secret:
		defaultSecret(o)
	case *corev1.Namespace:
		setNamespaceNameLabel(o)
	case *corev1.PersistentVolumeClaim:
		setDefaultPointer(&o.Spec.VolumeMode, corev1.PersistentVolumeFilesystem)
	case *corev1.PersistentVolume:
		setPersistentVolumeDefaults(o)
	case *corev1.ReplicationController:
		defaultReplicationController(o)
	case *corev1.Node:
		if o.Status.Allocatable == nil {
			o.Status.Allocatable = o.Status.Capacity
		}
		if o.Spec.PodCIDR != "" && len(o.Spec.PodCIDRs) == 0 {
			o.Spec.PodCIDRs = []string{o.Spec.PodCIDR}
		}
	case *corev1.Endpoints: //nolint:staticcheck // it is served
		for _, subset := range o.Subsets {
			for i := range subset.Ports {
				setDefault(&subset.Ports[i].Protocol, corev1.ProtocolTCP)
			}
		}
	case *corev1.LimitRange:
		for i := range o.Spec.Limits {
			setLimitRangeDefaults(&o.Spec.Limits[i])
		}
	case *unstructured.Unstructured:
		if o.GroupVersionKind().GroupKind() == definitionKind {
			setDefinitionDefaults(o)
		}
	case *corev1.PodTemplate:
		defaultPodSpec(&o.Template.Spec)
	default:
		defaultWorkload(obj)
	}
}

// setNamespaceNameLabel sets the name label of a namespace.
func setNamespaceNameLabel(n *corev1.Namespace) {
	if n.Name != "" {
		metav1.SetMetaDataLabel(&n.ObjectMeta, corev1.LabelMetadataName, n.Name)
	}
}

func defaultWorkload(obj runtime.Object) {
	switch o := obj.(type) {
	case *appsv1.Deployment:
		defaultDeployment(o)
	case *appsv1.ReplicaSet:
		setDefaultPointer(&o.Spec.Replicas, 1)
		defaultPodSpec(&o.Spec.Template.Spec)
	case *appsv1.StatefulSet:
		defaultStatefulSet(o)
	case *appsv1.DaemonSet:
		defaultDaemonSet(o)
	case *batchv1.Job:
		defaultJob(o)
	case *autoscalingv2.HorizontalPodAutoscaler:
		defaultAutoscaler(o)
	case *autoscalingv1.HorizontalPodAutoscaler:
		setDefaultPointer(&o.Spec.MinReplicas, 1)
		kind.DefaultCPUTarget(o)
	case *discoveryv1.EndpointSlice:
		for i := range o.Ports {
			setDefaultPointer(&o.Ports[i].Name, "")
			setDefaultPointer(&o.Ports[i].Protocol, corev1.ProtocolTCP)
		}
	case *schedulingv1.PriorityClass:
		setDefaultPointer(&o.PreemptionPolicy, corev1.PreemptLowerPriority)
	case *storagev1.StorageClass:
		setDefaultPointer(&o.ReclaimPolicy, corev1.PersistentVolumeReclaimDelete)
		setDefaultPointer(&o.VolumeBindingMode, storagev1.VolumeBindingImmediate)
	case *storagev1.CSIDriver:
		defaultCSIDriver(&o.Spec)
	case *networkingv1.NetworkPolicy:
		defaultNetworkPolicy(&o.Spec)
	case *networkingv1.IngressClass:
		if o.Spec.Parameters != nil {
			setDefaultPointer(&o.Spec.Parameters.Scope, networkingv1.IngressClassParametersReferenceScopeCluster)
		}
	case *rbacv1.RoleBinding:
		setRoleBindingDefaults(&o.RoleRef, o.Subjects)
	case *rbacv1.ClusterRoleBinding:
		setRoleBindingDefaults(&o.RoleRef, o.Subjects)
	case *batchv1.CronJob:
		setDefault(&o.Spec.ConcurrencyPolicy, batchv1.AllowConcurrent)
		setDefaultPointer(&o.Spec.Suspend, false)
		setDefaultPointer(&o.Spec.SuccessfulJobsHistoryLimit, 3)
		setDefaultPointer(&o.Spec.FailedJobsHistoryLimit, 1)
		defaultPodSpec(&o.Spec.JobTemplate.Spec.Template.Spec)
	}
}

func defaultDeployment(d *appsv1.Deployment) {
	setDefaultPointer(&d.Spec.Replicas, 1)
	setDefault(&d.Spec.Strategy.Type, appsv1.RollingUpdateDeploymentStrategyType)
	if d.Spec.Strategy.Type == appsv1.RollingUpdateDeploymentStrategyType {
		setDefaultPointer(&d.Spec.Strategy.RollingUpdate, appsv1.RollingUpdateDeployment{})
		setDefaultPointer(&d.Spec.Strategy.RollingUpdate.MaxUnavailable, intstr.FromString("25%"))
		setDefaultPointer(&d.Spec.Strategy.RollingUpdate.MaxSurge, intstr.FromString("25%"))
	}
	setDefaultPointer(&d.Spec.RevisionHistoryLimit, 10)
	setDefaultPointer(&d.Spec.ProgressDeadlineSeconds, 600)
	defaultPodSpec(&d.Spec.Template.Spec)
}

func defaultStatefulSet(s *appsv1.StatefulSet) {
	setDefault(&s.Spec.PodManagementPolicy, appsv1.OrderedReadyPodManagement)
	if s.Spec.UpdateStrategy.Type == "" {
		s.Spec.UpdateStrategy.Type = appsv1.RollingUpdateStatefulSetStrategyType
		setDefaultPointer(&s.Spec.UpdateStrategy.RollingUpdate, appsv1.RollingUpdateStatefulSetStrategy{})
	}
	if s.Spec.UpdateStrategy.Type == appsv1.RollingUpdateStatefulSetStrategyType && s.Spec.UpdateStrategy.RollingUpdate != nil {
		setDefaultPointer(&s.Spec.UpdateStrategy.RollingUpdate.Partition, 0)
		setDefaultPointer(&s.Spec.UpdateStrategy.RollingUpdate.MaxUnavailable, intstr.FromInt32(1))
	}
	setDefaultPointer(&s.Spec.PersistentVolumeClaimRetentionPolicy, appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{})
	setDefault(&s.Spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted, appsv1.RetainPersistentVolumeClaimRetentionPolicyType)
	setDefault(&s.Spec.PersistentVolumeClaimRetentionPolicy.WhenScaled, appsv1.RetainPersistentVolumeClaimRetentionPolicyType)
	setDefaultPointer(&s.Spec.Replicas, 1)
	setDefaultPointer(&s.Spec.RevisionHistoryLimit, 10)
	defaultPodSpec(&s.Spec.Template.Spec)
	for i := range s.Spec.VolumeClaimTemplates {
		claim := &s.Spec.VolumeClaimTemplates[i]
		claim.APIVersion, claim.Kind = "v1", "PersistentVolumeClaim"
		setDefaultPointer(&claim.Spec.VolumeMode, corev1.PersistentVolumeFilesystem)
		setDefault(&claim.Status.Phase, corev1.ClaimPending)
	}
}

func defaultDaemonSet(d *appsv1.DaemonSet) {
	setDefault(&d.Spec.UpdateStrategy.Type, appsv1.RollingUpdateDaemonSetStrategyType)
	if d.Annotations == nil {
		d.Annotations = map[string]string{}
	}
	if _, found := d.Annotations[appsv1.DeprecatedTemplateGeneration]; !found {
		d.Annotations[appsv1.DeprecatedTemplateGeneration] = "1" // how it was counted before metadata.generation
	}
	if d.Spec.UpdateStrategy.Type == appsv1.RollingUpdateDaemonSetStrategyType {
		setDefaultPointer(&d.Spec.UpdateStrategy.RollingUpdate, appsv1.RollingUpdateDaemonSet{})
		setDefaultPointer(&d.Spec.UpdateStrategy.RollingUpdate.MaxUnavailable, intstr.FromInt32(1))
		setDefaultPointer(&d.Spec.UpdateStrategy.RollingUpdate.MaxSurge, intstr.FromInt32(0))
	}
	setDefaultPointer(&d.Spec.RevisionHistoryLimit, 10)
	defaultPodSpec(&d.Spec.Template.Spec)
}

func defaultJob(o *batchv1.Job) {
	j := &o.Spec
	if j.Completions == nil && j.Parallelism == nil {
		j.Completions = ptr.To[int32](1)
	}
	setDefaultPointer(&j.Parallelism, 1)
	if j.BackoffLimitPerIndex != nil {
		setDefaultPointer(&j.BackoffLimit, math.MaxInt32)
	}
	setDefaultPointer(&j.BackoffLimit, 6)
	setDefaultPointer(&j.CompletionMode, batchv1.NonIndexedCompletion)
	setDefaultPointer(&j.Suspend, false)
	setDefaultPointer(&j.ManualSelector, false)
	if policy := j.PodFailurePolicy; policy != nil {
		setDefaultPointer(&j.PodReplacementPolicy, batchv1.Failed)
		for _, rule := range policy.Rules {
			for i := range rule.OnPodConditions {
				setDefault(&rule.OnPodConditions[i].Status, corev1.ConditionTrue)
			}
		}
	}
	setDefaultPointer(&j.PodReplacementPolicy, batchv1.TerminatingOrFailed)
	if len(o.Labels) == 0 {
		o.Labels = maps.Clone(j.Template.Labels)
	}
	defaultPodSpec(&j.Template.Spec)
}

// defaultAutoscaler sets a CPU target of 80 % for an autoscaler without metrics.
func defaultAutoscaler(h *autoscalingv2.HorizontalPodAutoscaler) {
	setDefaultPointer(&h.Spec.MinReplicas, 1)
	if b := h.Spec.Behavior; b != nil {
		percent := autoscalingv2.HPAScalingPolicy{Type: autoscalingv2.PercentScalingPolicy, Value: 100, PeriodSeconds: 15}
		pods := autoscalingv2.HPAScalingPolicy{Type: autoscalingv2.PodsScalingPolicy, Value: 4, PeriodSeconds: 15}
		setDefaultPointer(&b.ScaleUp, autoscalingv2.HPAScalingRules{})
		setDefaultPointer(&b.ScaleUp.StabilizationWindowSeconds, 0)
		setScalingRulesDefaults(b.ScaleUp, pods, percent)
		setDefaultPointer(&b.ScaleDown, autoscalingv2.HPAScalingRules{})
		setScalingRulesDefaults(b.ScaleDown, percent)
	}
	if len(h.Spec.Metrics) > 0 {
		return
	}
	h.Spec.Metrics = []autoscalingv2.MetricSpec{{
		Type: autoscalingv2.ResourceMetricSourceType,
		Resource: &autoscalingv2.ResourceMetricSource{
			Name:   corev1.ResourceCPU,
			Target: autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType, AverageUtilization: ptr.To[int32](80)},
		},
	}}
}

func defaultSecret(s *corev1.Secret) {
	setDefault(&s.Type, corev1.SecretTypeOpaque)
	if len(s.StringData) == 0 {
		return
	}
	if s.Data == nil {
		s.Data = map[string][]byte{}
	}
	for name, value := range s.StringData {
		s.Data[name] = []byte(value)
	}
	s.StringData = nil
}

func setScalingRulesDefaults(r *autoscalingv2.HPAScalingRules, policies ...autoscalingv2.HPAScalingPolicy) {
	setDefaultPointer(&r.SelectPolicy, autoscalingv2.MaxChangePolicySelect)
	if r.Policies == nil {
		r.Policies = policies
	}
}

func defaultReplicationController(c *corev1.ReplicationController) {
	setDefaultPointer(&c.Spec.Replicas, 1)
	if c.Spec.Template == nil {
		return
	}
	if len(c.Spec.Selector) == 0 {
		c.Spec.Selector = maps.Clone(c.Spec.Template.Labels)
	}
	if len(c.Labels) == 0 {
		c.Labels = maps.Clone(c.Spec.Template.Labels)
	}
	defaultPodSpec(&c.Spec.Template.Spec)
}

func setPersistentVolumeDefaults(v *corev1.PersistentVolume) {
	setDefault(&v.Spec.PersistentVolumeReclaimPolicy, corev1.PersistentVolumeReclaimRetain)
	setDefaultPointer(&v.Spec.VolumeMode, corev1.PersistentVolumeFilesystem)
	if v.Spec.HostPath != nil {
		setDefaultPointer(&v.Spec.HostPath.Type, corev1.HostPathUnset)
	}
	if v.Spec.ISCSI != nil {
		setDefault(&v.Spec.ISCSI.ISCSIInterface, "default")
	}
}

// setLimitRangeDefaults completes the limits of containers: the default limit is the
// maximum, and the default request is the default limit or the minimum.
func setLimitRangeDefaults(l *corev1.LimitRangeItem) {
	if l.Type != corev1.LimitTypeContainer {
		return
	}
	l.Default = addMissingResources(l.Default, l.Max)
	l.DefaultRequest = addMissingResources(addMissingResources(l.DefaultRequest, l.Default), l.Min)
}

// addMissingResources returns list with the resources of more that it lacks.
func addMissingResources(list, more corev1.ResourceList) corev1.ResourceList {
	if list == nil && len(more) > 0 {
		list = corev1.ResourceList{}
	}
	for name, quantity := range more {
		if _, found := list[name]; !found {
			list[name] = quantity.DeepCopy()
		}
	}
	return list
}

func defaultCSIDriver(s *storagev1.CSIDriverSpec) {
	setDefaultPointer(&s.AttachRequired, true)
	setDefaultPointer(&s.PodInfoOnMount, false)
	setDefaultPointer(&s.StorageCapacity, false)
	setDefaultPointer(&s.FSGroupPolicy, storagev1.ReadWriteOnceWithFSTypeFSGroupPolicy)
	if len(s.VolumeLifecycleModes) == 0 {
		s.VolumeLifecycleModes = []storagev1.VolumeLifecycleMode{storagev1.VolumeLifecyclePersistent}
	}
	setDefaultPointer(&s.RequiresRepublish, false)
	setDefaultPointer(&s.SELinuxMount, false)
	setDefaultPointer(&s.PreventPodSchedulingIfMissing, false)
}

func defaultNetworkPolicy(s *networkingv1.NetworkPolicySpec) {
	if len(s.PolicyTypes) == 0 {
		s.PolicyTypes = []networkingv1.PolicyType{networkingv1.PolicyTypeIngress}
		if len(s.Egress) > 0 {
			s.PolicyTypes = append(s.PolicyTypes, networkingv1.PolicyTypeEgress)
		}
	}
	for _, rule := range s.Ingress {
		defaultPolicyPorts(rule.Ports)
	}
	for _, rule := range s.Egress {
		defaultPolicyPorts(rule.Ports)
	}
}

func defaultPolicyPorts(ports []networkingv1.NetworkPolicyPort) {
	for i := range ports {
		setDefaultPointer(&ports[i].Protocol, corev1.ProtocolTCP)
	}
}

// setRoleBindingDefaults sets the API groups of a binding's role and subjects.
func setRoleBindingDefaults(role *rbacv1.RoleRef, subjects []rbacv1.Subject) {
	setDefault(&role.APIGroup, rbacv1.GroupName)
	for i := range subjects {
		if kind := subjects[i].Kind; kind == rbacv1.UserKind || kind == rbacv1.GroupKind {
			setDefault(&subjects[i].APIGroup, rbacv1.GroupName)
		}
	}
}
