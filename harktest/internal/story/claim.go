package story

import (
	"reflect"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/key"
)

// reconcileClaim makes a claim Bound, with the capacity that it requests. It
// creates no volume.
func (s *Story) reconcileClaim(it Ref) time.Duration {
	claim := getObject[corev1.PersistentVolumeClaim](s, it)
	if claim == nil || claim.DeletionTimestamp != nil {
		return 0
	}

	update(s, it, "status", func(claim *corev1.PersistentVolumeClaim) {
		claim.Status.Phase = corev1.ClaimBound
		claim.Status.AccessModes = claim.Spec.AccessModes
		claim.Status.Capacity = claim.Spec.Resources.Requests
	})
	return 0
}

// claimOf returns the claim that a pod gets from a template.
func claimOf(pod *corev1.Pod, template *corev1.PersistentVolumeClaim) Ref {
	return Ref{claimResource, key.Key{Namespace: pod.Namespace, Name: template.Name + "-" + pod.Name}}
}

// createAndMountClaims creates the missing claims of a new pod, and adds them to
// its volumes. It returns false if a write has failed, or if an earlier claim is
// still being deleted.
func (s *Story) createAndMountClaims(set *appsv1.StatefulSet, pod *corev1.Pod) bool {
	for _, template := range set.Spec.VolumeClaimTemplates {
		ref := claimOf(pod, &template)
		switch old := s.cluster.Get(ref); {
		case old == nil:
			claim := template.DeepCopy()
			claim.Namespace = ref.Key.Namespace
			claim.Name = ref.Key.Name
			if set.Spec.Selector != nil {
				claim.Labels = labels.Merge(claim.Labels, set.Spec.Selector.MatchLabels)
			}
			s.recordWrite(s.cluster.Create(ref, claim))
		case old.GetDeletionTimestamp() != nil ||
			slices.ContainsFunc(old.GetOwnerReferences(), isPodReference):
			// The old claim is being deleted, or will be with its pod. Ask for a
			// retry, because its deletion does not queue the set.
			s.failed = true
		}

		// The claim replaces a volume of the same name in the pod's template.
		pod.Spec.Volumes = slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
			return v.Name == template.Name
		})
		source := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: ref.Key.Name}
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{
			Name:         template.Name,
			VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: source},
		})
	}
	return !s.failed
}

func isPodReference(ref metav1.OwnerReference) bool {
	return ref.APIVersion == "v1" && ref.Kind == "Pod"
}

// applyRetentionPolicy gives the claims of a pod the owner with which they are
// to be deleted: the pod, the set, or none.
func (s *Story) applyRetentionPolicy(set *appsv1.StatefulSet, ordinal int, pod *corev1.Pod) {
	const deleteClaims = appsv1.DeletePersistentVolumeClaimRetentionPolicyType
	var wanted []metav1.OwnerReference
	switch policy := set.Spec.PersistentVolumeClaimRetentionPolicy; {
	case policy == nil:
	case policy.WhenScaled == deleteClaims && !wantsOrdinal(set, ordinal):
		podKind := corev1.SchemeGroupVersion.WithKind("Pod")
		wanted = append(wanted, *metav1.NewControllerRef(pod, podKind))
	case policy.WhenDeleted == deleteClaims:
		wanted = append(wanted, *metav1.NewControllerRef(set, statefulSetKind))
	}

	for _, template := range set.Spec.VolumeClaimTemplates {
		ref := claimOf(pod, &template)
		claim := s.cluster.Get(ref)
		if claim == nil {
			continue
		}

		owners := slices.Clone(claim.GetOwnerReferences())
		owners = slices.DeleteFunc(owners, func(owner metav1.OwnerReference) bool {
			return owner.UID == set.UID || owner.UID == pod.UID
		})
		hasOtherController := slices.ContainsFunc(owners, func(owner metav1.OwnerReference) bool {
			return owner.Controller != nil && *owner.Controller
		})
		if hasOtherController {
			continue
		}

		owners = append(owners, wanted...)
		if !reflect.DeepEqual(owners, claim.GetOwnerReferences()) {
			update(s, ref, "", func(claim metav1.Object) { claim.SetOwnerReferences(owners) })
		}
	}
}
