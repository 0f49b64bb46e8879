package story

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/watch"
)

// This file simulates the namespace controller. A deleted namespace is kept by
// the finalizer in its spec until the controller has emptied it.

// enqueueNamespace queues a namespace in which an object was deleted, because
// the namespace may have been waiting to become empty.
func (s *Story) enqueueNamespace(name string) {
	s.queue.add(Ref{Resource: namespaceResource, Key: watch.Key{Name: name}}, time.Now())
}

// reconcileNamespace deletes the contents of a namespace that is being deleted,
// and removes its finalizer once it is empty. Until Options.NamespaceDelay has
// passed since the deletion, it does nothing and returns the remaining time.
func (s *Story) reconcileNamespace(ref Ref) time.Duration {
	namespace := s.getObject[corev1.Namespace](ref)
	if namespace == nil || namespace.DeletionTimestamp == nil {
		return 0
	}

	// Without a delay there is no wait, even if the deletionTimestamp lies in
	// the future.
	wait := time.Until(namespace.DeletionTimestamp.Add(s.options.NamespaceDelay))
	if s.options.NamespaceDelay > 0 && wait > 0 {
		return wait
	}

	left := s.deleteContents(namespace.Name)
	if left > 0 {
		// Finalizers or grace periods keep some objects. The removal of each queues
		// the namespace again, and a failed deletion has asked for a retry.
		return 0
	}

	s.update(ref, "finalize", func(empty *corev1.Namespace) { empty.Spec.Finalizers = nil })
	return 0
}

// deleteContents deletes all objects in a namespace, and returns how many still
// exist afterwards.
func (s *Story) deleteContents(namespace string) (left int) {
	// Without a policy, a job would orphan its pods.
	options := metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)}
	for _, resource := range s.cluster.Resources() {
		for _, ref := range s.cluster.List(resource, namespace) {
			s.recordWrite(s.cluster.Delete(ref, options))
		}
		left += len(s.cluster.List(resource, namespace))
	}
	return left
}
