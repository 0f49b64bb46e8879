package service

import (
	"maps"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
)

// This file sets the fields that a real server adds to certain kinds after the
// defaults, in its admission plugins and storage strategies. It runs after
// managedFields are computed, so the client does not own these fields.

// prepareForCreate sets the fields that the API adds to new objects of some
// kinds, such as their first status, the tolerations of a pod, and the selector
// of a job. obj must have its final name and its UID.
func prepareForCreate(t Target, obj runtime.Object) error {
	switch o := obj.(type) {
	case *corev1.Pod:
		o.Status = corev1.PodStatus{Phase: corev1.PodPending, QOSClass: qosClass(&o.Spec)}
		setDefaultPointer(&o.Spec.Priority, 0)
		setDefaultPointer(&o.Spec.PreemptionPolicy, corev1.PreemptLowerPriority)
		addDefaultTolerations(o)
	case *corev1.PersistentVolumeClaim:
		o.Status.Phase = corev1.ClaimPending
	case *batchv1.Job:
		generateJobSelector(o)
	case *corev1.Namespace:
		// applyDefaults sets this label too, but it runs before a name is
		// generated.
		setNamespaceNameLabel(o)
		o.Status.Phase = corev1.NamespaceActive
		if !slices.Contains(o.Spec.Finalizers, corev1.FinalizerKubernetes) {
			o.Spec.Finalizers = append(o.Spec.Finalizers, corev1.FinalizerKubernetes)
		}
	}

	if t.Kind.StorageName() == crdStorage {
		return initDefinitionStatus(obj)
	}
	return nil
}

// generateJobSelector labels the pod template of a job with the job's name and
// UID, and makes the job select its pods by the UID. A job with a manual
// selector is left alone. j must have its defaults, so that ManualSelector is
// not nil.
func generateJobSelector(j *batchv1.Job) {
	if *j.Spec.ManualSelector {
		return
	}

	// The labels without a prefix are the legacy names, which the API still sets.
	// Labels from the client take precedence.
	uid := string(j.UID)
	generated := labels.Set{
		batchv1.JobNameLabel:       j.Name,
		"job-name":                 j.Name,
		batchv1.ControllerUidLabel: uid,
		"controller-uid":           uid,
	}
	j.Spec.Template.Labels = labels.Merge(generated, j.Spec.Template.Labels)

	byUID := labels.Set{batchv1.ControllerUidLabel: uid}
	setDefaultPointer(&j.Spec.Selector, metav1.LabelSelector{})
	j.Spec.Selector.MatchLabels = labels.Merge(byUID, j.Spec.Selector.MatchLabels)

	// A job without labels gets those of its template. defaultJob does the same,
	// but the template may have had none at that time.
	if len(j.Labels) == 0 {
		j.Labels = maps.Clone(j.Spec.Template.Labels)
	}
}

// prepareKindForUpdate sets the fields that the API maintains when a CRD or a
// pod is updated.
func prepareKindForUpdate(t Target, next, old runtime.Object) error {
	if t.Kind.StorageName() == crdStorage {
		return prepareDefinitionUpdate(next)
	}

	if pod, ok := next.(*corev1.Pod); ok {
		// These two fields are set only when a pod is created. An update that omits
		// them keeps the stored values.
		before := old.(*corev1.Pod)
		setDefault(&pod.Spec.Priority, before.Spec.Priority)
		setDefault(&pod.Spec.PreemptionPolicy, before.Spec.PreemptionPolicy)
		addDefaultTolerations(pod)
	}
	return nil
}

// qosClass returns a pod's quality of service class, which depends on the CPU
// and memory of its containers.
func qosClass(p *corev1.PodSpec) corev1.PodQOSClass {
	anySpecified := false
	allGuaranteed := true
	for _, c := range slices.Concat(p.InitContainers, p.Containers) {
		for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
			request := c.Resources.Requests[name]
			limit := c.Resources.Limits[name]
			if !request.IsZero() || !limit.IsZero() {
				anySpecified = true
			}
			if limit.IsZero() || request.Cmp(limit) != 0 {
				allGuaranteed = false
			}
		}
	}

	switch {
	case !anySpecified:
		return corev1.PodQOSBestEffort
	case allGuaranteed:
		return corev1.PodQOSGuaranteed
	}
	return corev1.PodQOSBurstable
}

// notReadySeconds is how long a pod tolerates a failed node by default. The
// value is that of the admission plugin DefaultTolerationSeconds.
const notReadySeconds = 300

// addDefaultTolerations lets a pod stay for notReadySeconds on a node that is
// not ready or unreachable, unless the pod has its own toleration.
func addDefaultTolerations(p *corev1.Pod) {
	for _, taint := range []string{corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable} {
		tolerated := slices.ContainsFunc(p.Spec.Tolerations, func(t corev1.Toleration) bool {
			// An empty key or effect matches all.
			matchesKey := t.Key == taint || t.Key == ""
			matchesEffect := t.Effect == corev1.TaintEffectNoExecute || t.Effect == ""
			return matchesKey && matchesEffect
		})
		if !tolerated {
			seconds := int64(notReadySeconds)
			p.Spec.Tolerations = append(p.Spec.Tolerations, corev1.Toleration{
				Key:               taint,
				Operator:          corev1.TolerationOpExists,
				Effect:            corev1.TaintEffectNoExecute,
				TolerationSeconds: &seconds,
			})
		}
	}
}
