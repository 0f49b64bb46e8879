package story

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

func TestReconcileReplicaSet_doesNotObserveAConcurrentChange(t *testing.T) {
	set := &appsv1.ReplicaSet{Namespace: "default", Name: "web"}
	set.Spec.Selector, set.Spec.Template = webPods()
	ref := refTo(replicaSetResource, set)

	// The set is scaled up while the reconcile creates its first pod.
	var s *Story
	s = newHookedStory(t, func(next, _ runtime.Object) {
		if _, ok := next.(*corev1.Pod); ok {
			s.update(ref, "", func(set *appsv1.ReplicaSet) { *set.Spec.Replicas = 2 })
		}
	})
	if err := s.cluster.Create(ref, set); err != nil {
		t.Fatal(err)
	}

	s.reconcileReplicaSet(ref)
	set = s.getObject[appsv1.ReplicaSet](ref)
	if set.Status.ObservedGeneration != 1 || set.Generation != 2 {
		t.Errorf("generation %d of %d is observed; want 1 of 2", set.Status.ObservedGeneration, set.Generation)
	}
}
