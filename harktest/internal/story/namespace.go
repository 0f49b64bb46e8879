package story

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/key"
)

// enqueueNamespace schedules a namespace, because an object in it was deleted.
func (s *Story) enqueueNamespace(name string) {
	s.queue.add(Ref{namespaceResource, key.Key{Name: name}}, time.Now())
}

// reconcileNamespace deletes the contents of a namespace that is being deleted, and
// then removes its finalizer.
func (s *Story) reconcileNamespace(it Ref) time.Duration {
	namespace := getObject[corev1.Namespace](s, it)
	if namespace == nil || namespace.DeletionTimestamp == nil {
		return 0
	}

	wait := time.Until(namespace.DeletionTimestamp.Add(s.options.Namespace))
	if s.options.Namespace > 0 && wait > 0 {
		return wait
	}

	left := 0
	for _, resource := range s.cluster.Resources() {
		for _, ref := range s.cluster.List(resource, namespace.Name) {
			s.recordWrite(s.cluster.Delete(ref, metav1.DeleteOptions{}))
		}
		left += len(s.cluster.List(resource, namespace.Name))
	}
	if left > 0 {
		// Finalizers or grace periods keep some objects. The removal of each queues
		// the namespace again.
		return 0
	}

	update(s, it, "finalize", func(empty *corev1.Namespace) { empty.Spec.Finalizers = nil })
	return 0
}
