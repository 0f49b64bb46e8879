package story

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// This file simulates the stateful set controller. The pods of a set are
// numbered by ordinals: "db" with 3 replicas has db-0, db-1 and db-2. They are
// created from the lowest up, and deleted or replaced from the highest down.
//
// A revision names a pod template. As in the set's status, the update revision
// is that of the template in the spec, and the current revision is the one that
// a rollout started from.

var statefulSetKind = appsv1.SchemeGroupVersion.WithKind("StatefulSet")

// reconcileStatefulSet gives a stateful set one pod for each ordinal, and
// replaces the pods of older templates. The returned delay is always 0, because
// each change of a pod queues its set.
func (s *Story) reconcileStatefulSet(ref Ref) time.Duration {
	set := s.getObject[appsv1.StatefulSet](ref)
	if set == nil || set.DeletionTimestamp != nil {
		return 0
	}

	s.rememberTemplates(set)
	pods := s.adoptOrdinalPods(set)

	// The claims of a surplus pod must get their owner before the pod is deleted,
	// or they would not be collected with it.
	for ordinal, pod := range pods {
		s.applyRetentionPolicy(set, ordinal, pod)
	}

	s.advanceStatefulSet(set, pods)

	// The status describes the pods as they were before this step. Each created
	// or deleted pod queues the set again, which corrects it.
	s.update(ref, "status", func(latest *appsv1.StatefulSet) {
		setStatefulSetStatus(&latest.Status, set, pods)
	})
	return 0
}

// advanceStatefulSet scales a set up, scales it down, and updates its pods, in
// this order. It stops at a step that must wait for a pod, whose next change
// queues the set again.
func (s *Story) advanceStatefulSet(set *appsv1.StatefulSet, pods map[int]*corev1.Pod) {
	if !s.createOrdinalPods(set, pods) {
		return
	}
	if !s.deleteSurplusPods(set, pods) {
		return
	}
	s.replaceOutdatedPod(set, pods)
}

// updateRevisionOf returns the revision of the template in a set's spec.
func updateRevisionOf(set *appsv1.StatefulSet) string {
	return set.Name + "-" + templateHash(&set.Spec.Template)
}

// rememberTemplates records the template in a set's spec under its revision,
// and keeps the template of the current revision if that was recorded earlier.
// It forgets all others. During a rollout, the spec no longer contains the
// template of the current revision, but createOrdinalPod still needs it for the
// pods below the partition.
func (s *Story) rememberTemplates(set *appsv1.StatefulSet) {
	templates := map[string]*corev1.PodTemplateSpec{updateRevisionOf(set): &set.Spec.Template}
	if current := s.templates[set.UID][set.Status.CurrentRevision]; current != nil {
		templates[set.Status.CurrentRevision] = current
	}
	s.templates[set.UID] = templates
}

// ordinals returns the range [start, end) of the ordinals that a set wants.
func ordinals(set *appsv1.StatefulSet) (start, end int) {
	if set.Spec.Ordinals != nil {
		start = int(set.Spec.Ordinals.Start)
	}
	return start, start + int(*set.Spec.Replicas)
}

func wantsOrdinal(set *appsv1.StatefulSet, ordinal int) bool {
	start, end := ordinals(set)
	return start <= ordinal && ordinal < end
}

// scalesInOrder reports whether a set creates and deletes one pod at a time.
func scalesInOrder(set *appsv1.StatefulSet) bool {
	return set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement
}

// partition returns the lowest ordinal that gets the template of the update
// revision. The pods below it stay at the current revision.
func partition(set *appsv1.StatefulSet) int {
	start, _ := ordinals(set)
	rolling := set.Spec.UpdateStrategy.RollingUpdate
	if rolling != nil && rolling.Partition != nil {
		return start + int(*rolling.Partition)
	}
	return start
}

// adoptOrdinalPods returns the pods of a set by their ordinals. If a pod has
// the name of an ordinal and matches the selector, but has no controller, it
// makes the set its controller, and includes the pod in the result.
func (s *Story) adoptOrdinalPods(set *appsv1.StatefulSet) map[int]*corev1.Pod {
	selector, err := metav1.LabelSelectorAsSelector(set.Spec.Selector)
	if err != nil {
		selector = labels.Nothing() // an invalid selector adopts no pods
	}

	pods := map[int]*corev1.Pod{}
	for _, ref := range s.cluster.List(podResource, set.Namespace) {
		suffix, hasPrefix := strings.CutPrefix(ref.Key.Name, set.Name+"-")
		ordinal, err := strconv.Atoi(suffix)
		if !hasPrefix || err != nil {
			continue
		}

		switch pod := s.getObject[corev1.Pod](ref); {
		case pod == nil:
			// It was deleted after the list.
		case metav1.IsControlledBy(pod, set):
			pods[ordinal] = pod
		case metav1.GetControllerOf(pod) == nil && selector.Matches(labels.Set(pod.Labels)):
			pods[ordinal] = pod
			s.update(ref, "", func(orphan *corev1.Pod) {
				owner := metav1.NewControllerRef(set, statefulSetKind)
				orphan.OwnerReferences = append(orphan.OwnerReferences, *owner)
			})
		}
	}
	return pods
}

// createOrdinalPods creates the missing pods, the lowest ordinal first, and
// deletes those that have ended so that they are created again. It returns
// false if the set must wait for a pod to become ready, or for a retry.
func (s *Story) createOrdinalPods(set *appsv1.StatefulSet, pods map[int]*corev1.Pod) bool {
	start, end := ordinals(set)
	for ordinal := start; ordinal < end && !s.needsRetry; ordinal++ {
		pod := pods[ordinal]
		switch {
		case pod == nil:
			s.createOrdinalPod(set, ordinal)
		case hasEnded(pod):
			s.deletePod(pod) // a later reconcile creates it again
		}

		// pod is still nil if it was created just now, so the set waits for it too.
		if !isHealthy(pod) && scalesInOrder(set) {
			return false
		}
	}
	return !s.needsRetry
}

// createOrdinalPod creates a pod and its claims.
func (s *Story) createOrdinalPod(set *appsv1.StatefulSet, ordinal int) {
	// A pod below the partition comes back with the old template. If the spec
	// changed before the simulation began, that template is unknown, and the pod
	// gets the new one.
	revision := updateRevisionOf(set)
	if ordinal < partition(set) && s.templates[set.UID][set.Status.CurrentRevision] != nil {
		revision = set.Status.CurrentRevision
	}

	pod := podFromTemplate(s.templates[set.UID][revision], set, statefulSetKind)
	pod.Name = fmt.Sprintf("%s-%d", set.Name, ordinal)
	pod.Labels = labels.Merge(pod.Labels, labels.Set{
		appsv1.StatefulSetPodNameLabel:  pod.Name,
		appsv1.PodIndexLabel:            strconv.Itoa(ordinal),
		appsv1.StatefulSetRevisionLabel: revision,
	})
	pod.Spec.Hostname = pod.Name
	pod.Spec.Subdomain = set.Spec.ServiceName

	if s.createAndMountClaims(set, pod) {
		s.recordWrite(s.cluster.Create(refTo(podResource, pod), pod))
	}
}

// deleteSurplusPods deletes the pods that a set does not want, the highest
// first. It returns false if the set must wait for one of them.
func (s *Story) deleteSurplusPods(set *appsv1.StatefulSet, pods map[int]*corev1.Pod) bool {
	for _, ordinal := range slices.Backward(slices.Sorted(maps.Keys(pods))) {
		if wantsOrdinal(set, ordinal) {
			continue
		}
		s.deletePod(pods[ordinal])
		if scalesInOrder(set) {
			return false
		}
	}
	return true
}

// replaceOutdatedPod takes one step of a rolling update. Of the pods at or
// above the partition, it deletes the highest one that has an older template,
// provided that all pods above it are ready. A later reconcile creates that pod
// again from the new template. With the strategy OnDelete it does nothing.
func (s *Story) replaceOutdatedPod(set *appsv1.StatefulSet, pods map[int]*corev1.Pod) {
	if set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType {
		return
	}

	revision := updateRevisionOf(set)
	_, end := ordinals(set)
	for ordinal := end - 1; ordinal >= partition(set); ordinal-- {
		pod := pods[ordinal]
		if pod != nil && pod.Labels[appsv1.StatefulSetRevisionLabel] != revision {
			s.deletePod(pod)
			return
		}
		if !isHealthy(pod) {
			return
		}
	}
}

// setStatefulSetStatus sets the counts and revisions in the status of a set. A
// pod that is being deleted counts as a replica, but not for its revision.
func setStatefulSetStatus(
	status *appsv1.StatefulSetStatus, set *appsv1.StatefulSet, pods map[int]*corev1.Pod,
) {
	var ready int32
	byRevision := map[string]int32{}
	for _, pod := range pods {
		if isReady(pod) {
			ready++
		}
		if pod.DeletionTimestamp == nil {
			byRevision[pod.Labels[appsv1.StatefulSetRevisionLabel]]++
		}
	}

	status.ObservedGeneration = set.Generation
	status.Replicas = int32(len(pods))
	status.ReadyReplicas = ready
	status.AvailableReplicas = ready
	status.UpdateRevision = updateRevisionOf(set)
	status.UpdatedReplicas = byRevision[status.UpdateRevision]
	status.CurrentRevision = cmp.Or(status.CurrentRevision, status.UpdateRevision)

	// The update revision becomes the current one when the rollout is complete.
	want := *set.Spec.Replicas
	rolledOut := status.Replicas == want && status.UpdatedReplicas == want && ready == want
	if rolledOut {
		status.CurrentRevision = status.UpdateRevision
	}
	status.CurrentReplicas = byRevision[status.CurrentRevision]
	status.CollisionCount = new(int32)
}
