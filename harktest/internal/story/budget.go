package story

import (
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/gocampus/hark/watch"
)

// This file simulates the disruption controller, which keeps the status of each
// PodDisruptionBudget up to date. For example, a budget with minAvailable 2
// that selects 3 ready pods allows 1 disruption.

// enqueueBudgets queues all budgets of a namespace in which a pod changed,
// because any of them may select the pod.
func (s *Story) enqueueBudgets(namespace string) {
	for _, budget := range s.cluster.List(budgetResource, namespace) {
		s.queue.add(budget, time.Now())
	}
}

// reconcileBudget updates the status of a disruption budget, which says how
// many pods may be evicted. The returned delay is always 0, because each change
// of a pod queues the budget.
func (s *Story) reconcileBudget(ref Ref) time.Duration {
	budget := s.getObject[policyv1.PodDisruptionBudget](ref)
	if budget == nil {
		return 0
	}
	selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
	if err != nil {
		// A retry would not help. The budget is queued again when it is changed.
		return 0
	}

	pods := s.countBudgetPods(budget, selector)
	desired, err := desiredHealthy(budget, int(pods.expected))
	if err != nil {
		// As with an invalid selector, a retry would not help.
		return 0
	}

	s.update(ref, "status", func(latest *policyv1.PodDisruptionBudget) {
		setBudgetStatus(&latest.Status, budget.Generation, pods, desired)
	})
	return 0
}

// budgetPods sums up the pods that a budget selects.
type budgetPods struct {
	// expected is the number of pods that should exist: all replicas of the pods'
	// replica sets, and one for each pod without a replica set.
	expected int32
	// healthy counts the ready pods that are neither evicted nor being deleted.
	healthy int32
	// disrupted holds the pods that were evicted but are not being deleted yet,
	// by name, with the time of their eviction. It is the part of the budget's
	// status.disruptedPods that still applies. This server's evictions ignore
	// budgets, so that field has entries only if a client has written them.
	disrupted map[string]metav1.Time
}

// countBudgetPods counts the pods that selector matches in the namespace of a
// budget.
func (s *Story) countBudgetPods(
	budget *policyv1.PodDisruptionBudget, selector labels.Selector,
) budgetPods {
	pods := budgetPods{disrupted: map[string]metav1.Time{}}
	countedSets := map[types.UID]bool{}
	for _, ref := range s.cluster.List(podResource, budget.Namespace) {
		pod := s.getObject[corev1.Pod](ref)
		if pod == nil || !selector.Matches(labels.Set(pod.Labels)) {
			continue
		}

		// A replica set contributes all its replicas with its first pod, so that
		// pods that are missing at the moment are expected too.
		switch set := s.replicaSetOfPod(pod); {
		case set == nil:
			pods.expected++
		case !countedSets[set.UID]:
			countedSets[set.UID] = true
			pods.expected += *set.Spec.Replicas
		}

		if pod.DeletionTimestamp != nil {
			continue
		}
		if at, evicted := budget.Status.DisruptedPods[pod.Name]; evicted {
			pods.disrupted[pod.Name] = at
		} else if isReady(pod) {
			pods.healthy++
		}
	}
	return pods
}

// replicaSetOfPod returns the replica set that controls a pod, or nil.
func (s *Story) replicaSetOfPod(pod *corev1.Pod) *appsv1.ReplicaSet {
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return nil
	}

	setKey := watch.Key{Namespace: pod.Namespace, Name: owner.Name}
	set := s.getObject[appsv1.ReplicaSet](Ref{Resource: replicaSetResource, Key: setKey})
	if set == nil || set.UID != owner.UID {
		return nil
	}
	return set
}

// desiredHealthy returns the number of healthy pods that a budget requires. A
// percentage refers to the expected pods, and is rounded up. A budget that sets
// neither maxUnavailable nor minAvailable requires one pod. It fails if a value
// is neither a number nor a percentage.
func desiredHealthy(budget *policyv1.PodDisruptionBudget, expected int) (int32, error) {
	toCount := func(value *intstr.IntOrString) (int, error) {
		return intstr.GetScaledValueFromIntOrPercent(value, expected, true /* roundUp */)
	}

	if limit := budget.Spec.MaxUnavailable; limit != nil {
		unavailable, err := toCount(limit)
		return int32(max(0, expected-unavailable)), err
	}
	available, err := toCount(intstr.ValueOrDefault(budget.Spec.MinAvailable, intstr.FromInt32(1)))
	return int32(available), err
}

// setBudgetStatus sets the status of a budget that needs desired healthy pods.
// generation is that of the spec from which desired was computed.
func setBudgetStatus(
	status *policyv1.PodDisruptionBudgetStatus, generation int64, pods budgetPods, desired int32,
) {
	status.ObservedGeneration = generation
	status.DisruptedPods = pods.disrupted
	status.ExpectedPods = pods.expected
	status.CurrentHealthy = pods.healthy
	status.DesiredHealthy = desired
	status.DisruptionsAllowed = max(0, pods.healthy-desired)

	allowed := metav1.Condition{
		Type:               policyv1.DisruptionAllowedCondition,
		Status:             metav1.ConditionTrue,
		Reason:             policyv1.SufficientPodsReason,
		ObservedGeneration: generation,
	}
	if pods.healthy <= desired {
		allowed.Status = metav1.ConditionFalse
		allowed.Reason = policyv1.InsufficientPodsReason
	}
	meta.SetStatusCondition(&status.Conditions, allowed)
}
