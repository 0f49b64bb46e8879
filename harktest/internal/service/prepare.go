package service

import (
	"maps"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// prepareForCreate sets the fields that the API sets in new objects of some kinds: the
// first status, addresses, and labels with the object's own name.
func (s *Service) prepareForCreate(t Target, obj runtime.Object) error {
	switch o := obj.(type) {
	case *corev1.Pod:
		o.Status = corev1.PodStatus{Phase: corev1.PodPending, QOSClass: qosClass(&o.Spec)}
	case *corev1.Namespace:
		setNamespaceNameLabel(o) // its name may have been generated
		o.Status.Phase = corev1.NamespaceActive
		if !slices.Contains(o.Spec.Finalizers, corev1.FinalizerKubernetes) {
			o.Spec.Finalizers = append(o.Spec.Finalizers, corev1.FinalizerKubernetes)
		}
	case *corev1.PersistentVolume:
		o.Status = corev1.PersistentVolumeStatus{Phase: corev1.VolumePending, LastPhaseTransitionTime: new(metav1.Now())}
	case *corev1.PersistentVolumeClaim:
		o.Status.Phase = corev1.ClaimPending
		syncClaimDataSource(&o.Spec)
	case *corev1.Service:
		if err := s.assignClusterIP(o); err != nil {
			return err
		}
		return s.assignNodePorts(o, nil)
	case *batchv1.Job:
		generateJobSelector(o)
	}
	if t.Kind.StorageName() == crdStorage {
		return initDefinitionStatus(obj)
	}
	return nil
}

func (s *Service) prepareKindForUpdate(t Target, next, old runtime.Object) error {
	if t.Kind.StorageName() == crdStorage {
		return prepareDefinitionUpdate(next)
	}
	switch o := next.(type) {
	case *corev1.Service:
		return s.updateServiceAllocations(o, old.(*corev1.Service))
	case *corev1.PersistentVolumeClaim:
		syncClaimDataSource(&o.Spec)
	case *corev1.Pod:
		// Admission sets the priority only once, so a pod keeps it.
		before := old.(*corev1.Pod)
		if o.Spec.Priority == nil {
			o.Spec.Priority = before.Spec.Priority
		}
		if o.Spec.PreemptionPolicy == nil {
			o.Spec.PreemptionPolicy = before.Spec.PreemptionPolicy
		}
		addDefaultTolerations(o)
	}
	return nil
}

// syncClaimDataSource sets the field of a claim's source that the client has left out, of the old
// one and the new one.
func syncClaimDataSource(c *corev1.PersistentVolumeClaimSpec) {
	switch source, ref := c.DataSource, c.DataSourceRef; {
	case source != nil && ref == nil:
		c.DataSourceRef = &corev1.TypedObjectReference{APIGroup: source.APIGroup, Kind: source.Kind, Name: source.Name}
	case source == nil && ref != nil && (ref.Namespace == nil || *ref.Namespace == ""):
		c.DataSource = &corev1.TypedLocalObjectReference{APIGroup: ref.APIGroup, Kind: ref.Kind, Name: ref.Name}
	}
}

// qosClass is the pod's quality of service, computed from cpu and memory.
func qosClass(p *corev1.PodSpec) corev1.PodQOSClass {
	set, guaranteed := false, true
	for _, c := range slices.Concat(p.InitContainers, p.Containers) {
		for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
			request, limit := c.Resources.Requests[name], c.Resources.Limits[name]
			set = set || !request.IsZero() || !limit.IsZero()
			guaranteed = guaranteed && !limit.IsZero() && request.Cmp(limit) == 0
		}
	}
	switch {
	case !set:
		return corev1.PodQOSBestEffort
	case guaranteed:
		return corev1.PodQOSGuaranteed
	}
	return corev1.PodQOSBurstable
}

// generateJobSelector sets the generated selector of a job and the matching labels.
func generateJobSelector(j *batchv1.Job) {
	if j.Spec.ManualSelector != nil && *j.Spec.ManualSelector {
		return
	}
	if j.Spec.Template.Labels == nil {
		j.Spec.Template.Labels = map[string]string{}
	}
	for name, value := range map[string]string{
		"job-name": j.Name, "controller-uid": string(j.UID),
		batchv1.JobNameLabel: j.Name, batchv1.ControllerUidLabel: string(j.UID),
	} {
		j.Spec.Template.Labels[name] = value
	}
	if len(j.Labels) == 0 { // by default those of its pods
		j.Labels = maps.Clone(j.Spec.Template.Labels)
	}
	if j.Spec.Selector == nil {
		j.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{batchv1.ControllerUidLabel: string(j.UID)}}
	}
}
