package service

import (
	"maps"
	"math"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// This file sets the defaults of the common built-in kinds when an object is
// written. The values are those of the SetDefaults functions in
// k8s.io/kubernetes/pkg/apis, a module that a library cannot depend on. Other
// built-in kinds get no defaults. Those of pods are in defaultspod.go.

// setDefault sets *field to value if it is zero.
func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// setDefaultPointer makes a nil field point to its default.
func setDefaultPointer[T any](field **T, value T) {
	if *field == nil {
		*field = &value
	}
}

// applyDefaults sets the defaults of obj, an object of kind k: those of the API
// for the common built-in kinds, and those of the schema in its
// CustomResourceDefinition for a custom resource. An unstructured object also
// gets the apiVersion and kind of k.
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
	case *corev1.Node:
		defaultNode(o)
	case *unstructured.Unstructured:
		if o.GroupVersionKind().GroupKind() == definitionKind {
			setDefinitionDefaults(o)
		}
	case *appsv1.Deployment:
		defaultDeployment(o)
	case *appsv1.ReplicaSet:
		setDefaultPointer(&o.Spec.Replicas, 1)
		defaultPodSpec(&o.Spec.Template.Spec)
	case *appsv1.StatefulSet:
		defaultStatefulSet(o)
	case *corev1.PersistentVolumeClaim:
		defaultClaim(o)
	case *batchv1.Job:
		defaultJob(o)
	case *corev1.ReplicationController:
		// The scale subresource reads this field.
		setDefaultPointer(&o.Spec.Replicas, 1)
	}
}

// setNamespaceNameLabel labels a namespace with its own name, so that label
// selectors can match it. A name that is yet to be generated is skipped.
func setNamespaceNameLabel(n *corev1.Namespace) {
	if n.Name != "" {
		metav1.SetMetaDataLabel(&n.ObjectMeta, corev1.LabelMetadataName, n.Name)
	}
}

func defaultNode(n *corev1.Node) {
	if n.Status.Allocatable == nil {
		n.Status.Allocatable = n.Status.Capacity
	}
	if n.Spec.PodCIDR != "" && len(n.Spec.PodCIDRs) == 0 {
		n.Spec.PodCIDRs = []string{n.Spec.PodCIDR}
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
	setDefaultPointer(&s.Spec.Replicas, 1)
	setDefaultPointer(&s.Spec.RevisionHistoryLimit, 10)
	setDefault(&s.Spec.PodManagementPolicy, appsv1.OrderedReadyPodManagement)

	// Unlike a deployment, a stateful set gets the rollingUpdate field only if it
	// names no strategy at all.
	strategy := &s.Spec.UpdateStrategy
	if strategy.Type == "" {
		strategy.Type = appsv1.RollingUpdateStatefulSetStrategyType
		setDefaultPointer(&strategy.RollingUpdate, appsv1.RollingUpdateStatefulSetStrategy{})
	}
	if strategy.RollingUpdate != nil {
		setDefaultPointer(&strategy.RollingUpdate.Partition, 0)
	}

	setDefaultPointer(
		&s.Spec.PersistentVolumeClaimRetentionPolicy,
		appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{})
	retention := s.Spec.PersistentVolumeClaimRetentionPolicy
	setDefault(&retention.WhenDeleted, appsv1.RetainPersistentVolumeClaimRetentionPolicyType)
	setDefault(&retention.WhenScaled, appsv1.RetainPersistentVolumeClaimRetentionPolicyType)

	for i := range s.Spec.VolumeClaimTemplates {
		defaultClaim(&s.Spec.VolumeClaimTemplates[i])
	}
	defaultPodSpec(&s.Spec.Template.Spec)
}

func defaultClaim(c *corev1.PersistentVolumeClaim) {
	setDefaultPointer(&c.Spec.VolumeMode, corev1.PersistentVolumeFilesystem)
	setDefault(&c.Status.Phase, corev1.ClaimPending)
}

func defaultJob(j *batchv1.Job) {
	// A job that sets only its parallelism has no fixed number of completions.
	if j.Spec.Parallelism == nil {
		setDefaultPointer(&j.Spec.Completions, 1)
	}
	setDefaultPointer(&j.Spec.Parallelism, 1)

	// setDefaultPointer keeps a value that is set, so the default for the special
	// case must come before the general one. The same holds for
	// PodReplacementPolicy below.
	if j.Spec.BackoffLimitPerIndex != nil {
		setDefaultPointer(&j.Spec.BackoffLimit, math.MaxInt32)
	}
	setDefaultPointer(&j.Spec.BackoffLimit, 6)

	setDefaultPointer(&j.Spec.CompletionMode, batchv1.NonIndexedCompletion)
	setDefaultPointer(&j.Spec.Suspend, false)
	setDefaultPointer(&j.Spec.ManualSelector, false)
	if j.Spec.PodFailurePolicy != nil {
		setDefaultPointer(&j.Spec.PodReplacementPolicy, batchv1.Failed)
	}
	setDefaultPointer(&j.Spec.PodReplacementPolicy, batchv1.TerminatingOrFailed)

	// A job without labels gets those of its pod template.
	if len(j.Labels) == 0 {
		j.Labels = maps.Clone(j.Spec.Template.Labels)
	}
	defaultPodSpec(&j.Spec.Template.Spec)
}

func defaultService(s *corev1.Service) {
	setDefault(&s.Spec.Type, corev1.ServiceTypeClusterIP)
	setDefault(&s.Spec.SessionAffinity, corev1.ServiceAffinityNone)
	for i := range s.Spec.Ports {
		port := &s.Spec.Ports[i]
		setDefault(&port.Protocol, corev1.ProtocolTCP)
		setDefault(&port.TargetPort, intstr.FromInt32(port.Port))
	}
}

// defaultSecret sets the type, and moves the write-only stringData into data.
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
