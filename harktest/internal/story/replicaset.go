package story

import (
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// This file simulates the replica set controller. Unlike the real one, it finds
// the pods of a set by their owner references alone. It ignores the selector,
// and neither adopts nor releases pods.

var replicaSetKind = appsv1.SchemeGroupVersion.WithKind("ReplicaSet")

// reconcileReplicaSet creates or deletes pods until a replica set has the
// number in its spec, and updates its status. A set that is being deleted only
// gets its status updated. The returned delay is always 0, because each change
// of a pod queues its set.
func (s *Story) reconcileReplicaSet(ref Ref) time.Duration {
	set := s.getObject[appsv1.ReplicaSet](ref)
	if set == nil {
		return 0
	}

	pods := s.podsInDeletionOrder(set)
	if set.DeletionTimestamp == nil {
		s.scalePods(set, pods)
	}

	// These are the counts from before the scaling. Each created or deleted pod
	// queues the set again, which corrects them.
	s.updateReplicaSetStatus(ref, set.Generation, int32(len(pods)), countReady(pods))
	return 0
}

// podsInDeletionOrder returns the active pods of a replica set, in the order in
// which to delete them: unready pods before ready ones, and then the newest
// first.
func (s *Story) podsInDeletionOrder(set *appsv1.ReplicaSet) []*corev1.Pod {
	pods := s.controlledBy[*corev1.Pod](set)
	pods = slices.DeleteFunc(pods, func(pod *corev1.Pod) bool { return !isActive(pod) })
	slices.SortFunc(pods, func(a, b *corev1.Pod) int {
		switch {
		case isReady(a) && !isReady(b):
			return 1
		case !isReady(a) && isReady(b):
			return -1
		}
		return compareByCreation(b, a)
	})
	return pods
}

// scalePods creates the missing pods of a set, or deletes the surplus ones.
// pods is the result of podsInDeletionOrder. If the creation of a pod fails,
// the remaining ones are left to the retry.
func (s *Story) scalePods(set *appsv1.ReplicaSet, pods []*corev1.Pod) {
	// A test can put a set into the store without validation (see service.Load),
	// so its replicas may be negative.
	want := max(0, int(*set.Spec.Replicas))
	for range want - len(pods) {
		pod := podFromTemplate(&set.Spec.Template, set, replicaSetKind)
		created := s.recordWrite(s.cluster.Create(refTo(podResource, pod), pod))
		if !created {
			return
		}
	}

	surplus := max(0, len(pods)-want)
	for _, pod := range pods[:surplus] {
		s.deletePod(pod)
	}
}

// updateReplicaSetStatus writes the counts of a set. A ready pod counts as
// available at once. generation is the one that the reconcile has read, because
// the spec may have changed since.
func (s *Story) updateReplicaSetStatus(ref Ref, generation int64, replicas, ready int32) {
	s.update(ref, "status", func(set *appsv1.ReplicaSet) {
		set.Status.Replicas = replicas
		set.Status.FullyLabeledReplicas = replicas
		set.Status.ReadyReplicas = ready
		set.Status.AvailableReplicas = ready
		set.Status.ObservedGeneration = generation
	})
}
