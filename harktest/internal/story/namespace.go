package story

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/key"
)

// enqueueNamespace schedules a namespace, because an object in it was deleted.
func (s *Story) enqueueNamespace(name string) {
	s.queue.add(workItem{s.kindOf(corev1.SchemeGroupVersion, "namespaces"), key.Key{Name: name}}, time.Now())
}

// reconcileNamespace deletes the contents of a namespace that is being deleted, and
// then removes its finalizer.
func (s *Story) reconcileNamespace(it workItem) time.Duration {
	namespace := getObject[corev1.Namespace](s, it)
	if namespace == nil || namespace.DeletionTimestamp == nil {
		return 0
	}
	left := 0
	for _, k := range s.service.Kinds().All() {
		if k.Hub != nil || !k.Namespaced || !k.SupportsVerb("deletecollection") {
			continue
		}
		t := service.Target{Kind: k, Namespace: namespace.Name}
		// Ignore the error: objects may already be gone.
		_, _ = s.service.DeleteCollection(t, service.ListOptions{}, metav1.DeleteOptions{}, service.Caller{})
		if list, err := s.service.List(t, service.ListOptions{}); err == nil {
			left += len(list.Records)
		}
	}
	if left > 0 {
		return 0 // the deletion of an object schedules the namespace again
	}
	empty := namespace.DeepCopy()
	empty.Spec.Finalizers = nil
	empty.ResourceVersion = ""
	if _, err := s.service.FinalizeNamespace(it.target(), empty, s.writeOptions()); err != nil {
		return retry
	}
	return 0
}
