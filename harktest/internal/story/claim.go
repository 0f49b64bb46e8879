package story

import (
	"reflect"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/watch"
)

// This file simulates the life of PersistentVolumeClaims. reconcileClaim binds
// every claim at once. The other functions belong to the stateful set
// controller (statefulset.go), which creates claims for its pods, and sets the
// owners of those claims so that the garbage collector deletes them at the
// right time.

// reconcileClaim makes a claim Bound, with the capacity that it requests. It
// creates no volume.
func (s *Story) reconcileClaim(ref Ref) time.Duration {
	claim := s.getObject[corev1.PersistentVolumeClaim](ref)
	if claim == nil || claim.DeletionTimestamp != nil {
		return 0
	}

	s.update(ref, "status", func(claim *corev1.PersistentVolumeClaim) {
		claim.Status.Phase = corev1.ClaimBound
		claim.Status.AccessModes = claim.Spec.AccessModes
		claim.Status.Capacity = claim.Spec.Resources.Requests
	})
	return 0
}

// claimOf returns the claim that a pod gets from a template, such as
// "data-db-0" for the template "data" and the pod "db-0".
func claimOf(pod *corev1.Pod, template *corev1.PersistentVolumeClaim) Ref {
	name := template.Name + "-" + pod.Name
	return Ref{Resource: claimResource, Key: watch.Key{Namespace: pod.Namespace, Name: name}}
}

// createAndMountClaims creates the missing claims of a pod that is about to be
// created, and adds all its claims to its volumes. It returns false if the pod
// must not be created yet, because a write of this reconcile has failed, or
// because a claim of an earlier pod with the same name is still going away.
func (s *Story) createAndMountClaims(set *appsv1.StatefulSet, pod *corev1.Pod) bool {
	for _, template := range set.Spec.VolumeClaimTemplates {
		ref := claimOf(pod, &template)
		switch existing := s.cluster.Get(ref); {
		case existing == nil:
			s.createClaim(ref, set, &template)
		case isGoingAway(existing):
			// The removal of a claim queues only its owners, and the set may not be
			// one of them. So ask for a retry.
			s.needsRetry = true
		}
		mountClaim(pod, template.Name, ref.Key.Name)
	}
	return !s.needsRetry
}

// createClaim creates a claim from a template, with the labels that set selects.
func (s *Story) createClaim(
	ref Ref, set *appsv1.StatefulSet, template *corev1.PersistentVolumeClaim,
) {
	claim := template.DeepCopy()
	claim.Namespace = ref.Key.Namespace
	claim.Name = ref.Key.Name
	if set.Spec.Selector != nil {
		claim.Labels = labels.Merge(claim.Labels, set.Spec.Selector.MatchLabels)
	}
	s.recordWrite(s.cluster.Create(ref, claim))
}

// mountClaim adds a volume for a claim to a pod, replacing one of the same name.
func mountClaim(pod *corev1.Pod, volumeName, claimName string) {
	pod.Spec.Volumes = slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Name == volumeName
	})

	source := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimName}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{
		Name:                  volumeName,
		PersistentVolumeClaim: source,
	})
}

// isGoingAway reports whether a claim is being deleted, or will be deleted with
// the earlier pod that owns it.
func isGoingAway(claim metav1.Object) bool {
	return claim.GetDeletionTimestamp() != nil ||
		slices.ContainsFunc(claim.GetOwnerReferences(), isPodReference)
}

func isPodReference(owner metav1.OwnerReference) bool {
	return owner.APIVersion == "v1" && owner.Kind == "Pod"
}

// applyRetentionPolicy sets the owner of a pod's claims as the set's
// persistentVolumeClaimRetentionPolicy demands. Owners other than the set and
// the pod are kept. If such an owner is the controller of a claim, that claim
// is not changed at all.
func (s *Story) applyRetentionPolicy(set *appsv1.StatefulSet, ordinal int, pod *corev1.Pod) {
	wanted := wantedClaimOwners(set, ordinal, pod)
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
			s.update(ref, "", func(claim metav1.Object) { claim.SetOwnerReferences(owners) })
		}
	}
}

// wantedClaimOwners returns the owner reference that the claims of a pod should
// have, if any. The garbage collector deletes a claim together with its owner.
// So the owner is the pod if a scale-down removes the pod and is to delete its
// claims. Otherwise it is the set, if the claims are to be deleted with the
// set. Claims that are to be retained get no owner.
func wantedClaimOwners(
	set *appsv1.StatefulSet, ordinal int, pod *corev1.Pod,
) []metav1.OwnerReference {
	const deleteClaims = appsv1.DeletePersistentVolumeClaimRetentionPolicyType
	switch policy := set.Spec.PersistentVolumeClaimRetentionPolicy; {
	case policy == nil:
		return nil
	case policy.WhenScaled == deleteClaims && !wantsOrdinal(set, ordinal):
		return []metav1.OwnerReference{*metav1.NewControllerRef(pod, podKind)}
	case policy.WhenDeleted == deleteClaims:
		return []metav1.OwnerReference{*metav1.NewControllerRef(set, statefulSetKind)}
	}
	return nil
}
