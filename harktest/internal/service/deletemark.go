package service

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
)

// isReadyForRemoval reports whether an object that is being deleted can be
// removed.
func isReadyForRemoval(m metav1.Object) bool {
	grace := m.GetDeletionGracePeriodSeconds()
	return m.GetDeletionTimestamp() != nil && len(m.GetFinalizers()) == 0 &&
		(grace == nil || *grace == 0)
}

// waitsForContentDeletion reports whether an object waits for a controller that
// removes its contents.
func waitsForContentDeletion(obj runtime.Object) bool {
	namespace, ok := obj.(*corev1.Namespace)
	return ok && len(namespace.Spec.Finalizers) > 0
}

// gracePeriod returns the object's grace period in seconds, and whether its kind
// has one, as pods do. It is 0 for a pod without a node.
func gracePeriod(
	obj runtime.Object, m metav1.Object, o metav1.DeleteOptions,
) (graceful bool, seconds int64) {
	pod, ok := obj.(*corev1.Pod)
	if !ok {
		return false, 0
	}
	if m.GetDeletionTimestamp() != nil {
		return shortenedGracePeriod(m, o.GracePeriodSeconds)
	}

	switch {
	case pod.Spec.NodeName == "" || pod.Status.Phase == corev1.PodFailed ||
		pod.Status.Phase == corev1.PodSucceeded:
		seconds = 0
	case o.GracePeriodSeconds != nil:
		seconds = *o.GracePeriodSeconds
	case pod.Spec.TerminationGracePeriodSeconds != nil:
		seconds = *pod.Spec.TerminationGracePeriodSeconds
	default:
		seconds = corev1.DefaultTerminationGracePeriodSeconds
	}
	if seconds < 0 {
		seconds = 1
	}
	return true, seconds
}

// shortenedGracePeriod returns the grace period of an object that is already
// being deleted. Another deletion can only shorten it.
func shortenedGracePeriod(m metav1.Object, wish *int64) (graceful bool, seconds int64) {
	current := int64(0)
	if m.GetDeletionGracePeriodSeconds() != nil {
		current = *m.GetDeletionGracePeriodSeconds()
	}

	switch {
	case current <= 0:
		return false, 0
	case wish == nil || *wish >= current:
		return true, current
	case *wish < 0:
		return true, 1
	}
	return true, *wish
}

// markGracefulDeletion sets the deletionTimestamp to the end of the grace
// period. A shortened period counts from the first request: if a pod was
// deleted at 12:00:00 with 30 seconds, a second request with 10 seconds moves
// the timestamp from 12:00:30 to 12:00:10.
func markGracefulDeletion(m metav1.Object, grace int64) {
	requested := time.Now()
	if at := m.GetDeletionTimestamp(); at != nil {
		if current := m.GetDeletionGracePeriodSeconds(); current != nil {
			requested = at.Add(-time.Duration(*current) * time.Second)
		}
	} else if m.GetGeneration() > 0 {
		m.SetGeneration(m.GetGeneration() + 1)
	}

	at := metav1.Time{
		Time: requested.Add(time.Duration(grace) * time.Second).UTC().Truncate(time.Second),
	}
	m.SetDeletionTimestamp(&at)
	m.SetDeletionGracePeriodSeconds(&grace)
}

// markDeleting marks an object that waits for finalizers, but not for a grace
// period.
func markDeleting(obj runtime.Object, m metav1.Object) {
	now := metav1.Time{Time: time.Now().UTC().Truncate(time.Second)}
	if m.GetDeletionTimestamp() == nil && m.GetGeneration() > 0 {
		m.SetGeneration(m.GetGeneration() + 1)
	}
	if at := m.GetDeletionTimestamp(); at == nil || at.After(now.Time) {
		m.SetDeletionTimestamp(&now)
	}

	if namespace, ok := obj.(*corev1.Namespace); ok {
		namespace.Status.Phase = corev1.NamespaceTerminating
		return
	}
	m.SetDeletionGracePeriodSeconds(new(int64))
}

// propagationFinalizers adds the finalizers of the propagation policy. A garbage
// collector removes them again.
func propagationFinalizers(m metav1.Object, o metav1.DeleteOptions) []string {
	// OrphanDependents is deprecated, but a real server still reads it.
	var want string
	switch {
	case o.PropagationPolicy != nil && *o.PropagationPolicy == metav1.DeletePropagationForeground:
		want = metav1.FinalizerDeleteDependents
	case o.PropagationPolicy != nil && *o.PropagationPolicy == metav1.DeletePropagationOrphan,
		o.PropagationPolicy == nil && o.OrphanDependents != nil && *o.OrphanDependents:
		want = metav1.FinalizerOrphanDependents
	case o.PropagationPolicy == nil && o.OrphanDependents == nil:
		return m.GetFinalizers()
	}

	finalizers := slices.DeleteFunc(slices.Clone(m.GetFinalizers()), func(f string) bool {
		return f == metav1.FinalizerDeleteDependents || f == metav1.FinalizerOrphanDependents
	})
	if want != "" {
		finalizers = append(finalizers, want)
	}

	// Keep the original order if the set is the same, so that the object does not
	// change.
	if sets.New(finalizers...).Equal(sets.New(m.GetFinalizers()...)) {
		return m.GetFinalizers()
	}
	return finalizers
}
