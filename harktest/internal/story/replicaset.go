package story

import (
	"cmp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// reconcileReplicaSet creates or deletes pods until a replica set has the number
// in its spec.
func (s *Story) reconcileReplicaSet(it Ref) time.Duration {
	set := getObject[appsv1.ReplicaSet](s, it)
	if set == nil {
		return 0
	}

	pods := s.podsInDeletionOrder(set)
	if set.DeletionTimestamp == nil {
		s.scalePods(set, pods)
	}

	ready := 0
	for _, p := range pods {
		if isReady(p) {
			ready++
		}
	}
	s.updateReplicaSetStatus(it, int32(len(pods)), int32(ready))
	return 0
}

// podsInDeletionOrder returns the active pods of a replica set, in the order in
// which to delete them: unready pods before ready ones, and then the newest
// first.
func (s *Story) podsInDeletionOrder(set *appsv1.ReplicaSet) []*corev1.Pod {
	var pods []*corev1.Pod
	for dependent := range s.owned[set.UID] {
		if dependent.Resource != podResource {
			continue
		}
		pod := getObject[corev1.Pod](s, dependent)
		if pod == nil || !isActive(pod) {
			continue
		}
		if metav1.IsControlledBy(pod, set) {
			pods = append(pods, pod)
		}
	}

	slices.SortFunc(pods, func(a, b *corev1.Pod) int {
		switch {
		case isReady(a) && !isReady(b):
			return 1
		case !isReady(a) && isReady(b):
			return -1
		}
		return cmp.Or(b.CreationTimestamp.Compare(a.CreationTimestamp.Time),
			cmp.Compare(b.Name, a.Name))
	})
	return pods
}

// scalePods creates or deletes pods. It stops at the first pod that is rejected.
func (s *Story) scalePods(set *appsv1.ReplicaSet, pods []*corev1.Pod) {
	// A preloaded set was not validated, so its replicas may be negative.
	want := max(0, int(*set.Spec.Replicas))
	for range want - len(pods) {
		pod := podFromTemplate(&set.Spec.Template, set,
			appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
		if !s.recordWrite(s.cluster.Create(refTo(podResource, pod), pod)) {
			return
		}
	}

	for _, pod := range pods[:max(0, len(pods)-want)] {
		s.deletePod(pod)
	}
}

func (s *Story) updateReplicaSetStatus(it Ref, replicas, ready int32) {
	update(s, it, "status", func(set *appsv1.ReplicaSet) {
		set.Status.Replicas = replicas
		set.Status.FullyLabeledReplicas = replicas
		set.Status.ReadyReplicas = ready
		set.Status.AvailableReplicas = ready
		set.Status.ObservedGeneration = set.Generation
	})
}
