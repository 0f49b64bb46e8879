package story

import (
	"cmp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/service"
)

// reconcileReplicaSet creates or deletes pods until a replica set has the number in its
// spec.
func (s *Story) reconcileReplicaSet(it workItem) time.Duration {
	set := getObject[appsv1.ReplicaSet](s, it)
	if set == nil {
		return 0
	}
	pods := s.podsInDeletionOrder(set)
	if set.DeletionTimestamp == nil && !s.scalePods(set, pods) {
		return retry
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

// podsInDeletionOrder returns the live pods of a replica set, in the order in which to delete
// them.
func (s *Story) podsInDeletionOrder(set *appsv1.ReplicaSet) []*corev1.Pod {
	var pods []*corev1.Pod
	for dependent := range s.owned[set.UID] {
		if dependent.kind.StorageName() != "pods" {
			continue
		}
		pod := getObject[corev1.Pod](s, dependent)
		if pod == nil || pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded {
			continue
		}
		if metav1.IsControlledBy(pod, set) {
			pods = append(pods, pod)
		}
	}
	slices.SortFunc(pods, func(a, b *corev1.Pod) int {
		if x, y := isReady(a), isReady(b); x != y {
			return map[bool]int{true: 1, false: -1}[x]
		}
		return cmp.Or(b.CreationTimestamp.Compare(a.CreationTimestamp.Time), cmp.Compare(b.Name, a.Name))
	})
	return pods
}

func isReady(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// scalePods creates or deletes pods. It returns false if a pod could not be
// created.
func (s *Story) scalePods(set *appsv1.ReplicaSet, pods []*corev1.Pod) bool {
	want := int(*set.Spec.Replicas)
	t := workItem{kind: s.podKind()}.target()
	t.Namespace = set.Namespace
	for range want - len(pods) {
		pod := &corev1.Pod{ObjectMeta: *set.Spec.Template.ObjectMeta.DeepCopy(), Spec: *set.Spec.Template.Spec.DeepCopy()}
		pod.GenerateName, pod.Name, pod.Namespace = set.Name+"-", "", set.Namespace
		pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))}
		if _, err := s.service.Create(t, pod, s.writeOptions()); err != nil {
			return false
		}
	}
	for _, pod := range pods[:max(0, len(pods)-want)] {
		t.Name = pod.Name
		// Ignore the error: the pod may already be gone.
		_, _, _ = s.service.Delete(t, metav1.DeleteOptions{}, service.Caller{})
	}
	return true
}

func (s *Story) updateReplicaSetStatus(it workItem, replicas, ready int32) {
	t := it.target()
	t.Subresource = "status"
	// Ignore the error: a deleted replica set needs no status.
	_, _ = s.service.Update(t, func(current runtime.Object) (runtime.Object, error) {
		set := current.(*appsv1.ReplicaSet)
		set.Status.Replicas, set.Status.FullyLabeledReplicas = replicas, replicas
		set.Status.ReadyReplicas, set.Status.AvailableReplicas = ready, ready
		set.Status.ObservedGeneration = set.Generation
		return set, nil
	}, s.writeOptions())
}
