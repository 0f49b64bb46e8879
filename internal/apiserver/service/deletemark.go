package service

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// This file decides whether Delete removes an object or only marks it. An
// object that waits for finalizers or a grace period is marked: it gets a
// deletionTimestamp, and a later request removes it. The functions here change
// a copy of the object, and do not touch the store.

// A deletionAction is what Delete must do with an object.
type deletionAction int

const (
	leaveUnchanged        deletionAction = iota // the request does not shorten a running grace period
	storeMarked                                 // the object has something to wait for
	storeMarkedThenRemove                       // the object is a pod with nothing to wait for
	removeAtOnce                                // the object needs no mark
)

// markForDeletion returns what to do with obj. It also changes obj as the
// request calls for: it sets the finalizers of the propagation policy, and the
// deletionTimestamp and grace period if obj is to be stored as marked.
func markForDeletion(k *kind.Kind, obj runtime.Object, d deleteRequest) deletionAction {
	m := metadataOf(obj)

	// Only a shorter grace period changes a graceful deletion that is under way.
	graceful, seconds := gracePeriod(obj, d.options)
	current := m.GetDeletionGracePeriodSeconds()
	isSamePeriod := graceful && current != nil && *current == seconds
	if isSamePeriod && m.GetDeletionTimestamp() != nil {
		return leaveUnchanged
	}

	// The propagation policy may add or remove a finalizer, so it comes before
	// the choice between marking and removing.
	m.SetFinalizers(propagationFinalizers(k, m, d.options))
	mustWait := seconds != 0 || len(m.GetFinalizers()) > 0 || waitsForContentDeletion(obj)

	switch {
	case mustWait && graceful:
		markGracefulDeletion(m, seconds)
		return storeMarked
	case mustWait:
		markDeleting(obj)
		return storeMarked
	case graceful && !d.oneStep:
		// A real server marks a pod even if it removes the pod right afterwards.
		markGracefulDeletion(m, seconds)
		return storeMarkedThenRemove
	}
	return removeAtOnce
}

// isReadyForRemoval reports whether an object is marked, and has neither
// finalizers nor a grace period left.
func isReadyForRemoval(m metav1.Object) bool {
	hasGracePeriod := ptr.Deref(m.GetDeletionGracePeriodSeconds(), 0) != 0
	return m.GetDeletionTimestamp() != nil && len(m.GetFinalizers()) == 0 && !hasGracePeriod
}

// waitsForContentDeletion reports whether obj is a namespace that still has
// finalizers in its spec. The namespace controller removes its own when it has
// deleted the objects in the namespace.
func waitsForContentDeletion(obj runtime.Object) bool {
	namespace, ok := obj.(*corev1.Namespace)
	return ok && len(namespace.Spec.Finalizers) > 0
}

// negativeGraceSeconds is the grace period that the API substitutes for a
// negative one.
const negativeGraceSeconds = 1

// gracePeriod returns whether a deletion is graceful, and its grace period.
// Only the deletion of a pod can be graceful. For any other the period is 0.
//
// A graceful deletion may have a period of 0 too. In particular, a pod that has
// no node or has ended gets 0 whatever the request asks for, because it has no
// containers to stop.
func gracePeriod(obj runtime.Object, o metav1.DeleteOptions) (graceful bool, seconds int64) {
	pod, ok := obj.(*corev1.Pod)
	if !ok {
		return false, 0
	}
	if pod.DeletionTimestamp != nil {
		return shortenedGracePeriod(pod, o.GracePeriodSeconds)
	}

	hasEnded := pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
	switch {
	case pod.Spec.NodeName == "" || hasEnded:
		seconds = 0
	case o.GracePeriodSeconds != nil:
		seconds = *o.GracePeriodSeconds
	case pod.Spec.TerminationGracePeriodSeconds != nil:
		seconds = *pod.Spec.TerminationGracePeriodSeconds
	default:
		seconds = corev1.DefaultTerminationGracePeriodSeconds
	}
	if seconds < 0 {
		seconds = negativeGraceSeconds
	}
	return true, seconds
}

// shortenedGracePeriod is gracePeriod for a pod that is already marked. Another
// deletion can shorten the period, but not extend it. requested is nil if the
// request names no period.
func shortenedGracePeriod(m metav1.Object, requested *int64) (graceful bool, seconds int64) {
	current := ptr.Deref(m.GetDeletionGracePeriodSeconds(), 0)
	switch {
	case current <= 0:
		// No grace period is left, so only finalizers can still keep the object.
		return false, 0
	case requested == nil || *requested >= current:
		return true, current
	case *requested < 0:
		return true, negativeGraceSeconds
	}
	return true, *requested
}

// markGracefulDeletion sets the deletionTimestamp to the end of the grace
// period. A shortened period counts from the first request: if a pod was
// deleted at 12:00:00 with 30 seconds, a second request with 10 seconds moves
// the timestamp from 12:00:30 to 12:00:10.
func markGracefulDeletion(m metav1.Object, seconds int64) {
	bumpGenerationIfUnmarked(m)

	start := time.Now()
	oldEnd := m.GetDeletionTimestamp()
	oldSeconds := m.GetDeletionGracePeriodSeconds()
	if oldEnd != nil && oldSeconds != nil {
		start = oldEnd.Add(-time.Duration(*oldSeconds) * time.Second)
	}

	end := timestamp(start.Add(time.Duration(seconds) * time.Second))
	m.SetDeletionTimestamp(&end)
	m.SetDeletionGracePeriodSeconds(&seconds)
}

// markDeleting marks an object that waits for finalizers, but not for a grace
// period.
func markDeleting(obj runtime.Object) {
	m := metadataOf(obj)
	bumpGenerationIfUnmarked(m)

	// A repeated deletion may move the timestamp to an earlier time, but never to
	// a later one.
	now := timestamp(time.Now())
	if at := m.GetDeletionTimestamp(); at == nil || at.After(now.Time) {
		m.SetDeletionTimestamp(&now)
	}

	// A namespace changes its phase. Other objects get a grace period of 0.
	if namespace, ok := obj.(*corev1.Namespace); ok {
		namespace.Status.Phase = corev1.NamespaceTerminating
		return
	}
	m.SetDeletionGracePeriodSeconds(ptr.To[int64](0))
}

// bumpGenerationIfUnmarked counts the start of a deletion as a new generation,
// if the object has generations. It must be called before the mark is set.
func bumpGenerationIfUnmarked(m metav1.Object) {
	if m.GetDeletionTimestamp() == nil && m.GetGeneration() > 0 {
		m.SetGeneration(m.GetGeneration() + 1)
	}
}

// propagationFinalizers returns the finalizers that an object should have under
// the propagation policy of a request. The policies Foreground and Orphan each
// have a finalizer, which the garbage collector removes when it is done.
func propagationFinalizers(k *kind.Kind, m metav1.Object, o metav1.DeleteOptions) []string {
	policy, isRequested := RequestedPropagation(o)
	if !isRequested {
		// A policy that the object has already takes precedence over the default.
		if HasPropagationFinalizer(m) || !k.OrphansByDefault {
			return m.GetFinalizers()
		}
		policy = metav1.DeletePropagationOrphan
	}

	// The policy replaces that of an earlier request.
	finalizers := slices.DeleteFunc(slices.Clone(m.GetFinalizers()), isPropagationFinalizer)
	switch policy {
	case metav1.DeletePropagationForeground:
		finalizers = append(finalizers, metav1.FinalizerDeleteDependents)
	case metav1.DeletePropagationOrphan:
		finalizers = append(finalizers, metav1.FinalizerOrphanDependents)
	}

	// Keep the original order if the set is the same, so that the object does not
	// change.
	if sets.New(finalizers...).Equal(sets.New(m.GetFinalizers()...)) {
		return m.GetFinalizers()
	}
	return finalizers
}

// HasPropagationFinalizer reports whether an object has the finalizer of the
// policy Foreground or Orphan. A deletion without a policy then follows that one.
func HasPropagationFinalizer(m metav1.Object) bool {
	return slices.ContainsFunc(m.GetFinalizers(), isPropagationFinalizer)
}

func isPropagationFinalizer(f string) bool {
	return f == metav1.FinalizerDeleteDependents || f == metav1.FinalizerOrphanDependents
}

// RequestedPropagation returns the policy of a request, and whether it has one.
// OrphanDependents is deprecated, but a real server still reads it.
func RequestedPropagation(o metav1.DeleteOptions) (metav1.DeletionPropagation, bool) {
	switch {
	case o.PropagationPolicy != nil:
		return *o.PropagationPolicy, true
	case o.OrphanDependents == nil:
		return "", false
	case *o.OrphanDependents:
		return metav1.DeletePropagationOrphan, true
	}
	return metav1.DeletePropagationBackground, true
}
