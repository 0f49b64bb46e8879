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

	"github.com/gocampus/hark/internal/key"
)

// enqueueBudgets schedules the disruption budgets of a namespace.
func (s *Story) enqueueBudgets(namespace string) {
	for _, budget := range s.cluster.List(budgetResource, namespace) {
		s.queue.add(budget, time.Now())
	}
}

// reconcileBudget updates the status of a disruption budget: how many pods may be
// evicted.
func (s *Story) reconcileBudget(it Ref) time.Duration {
	budget := getObject[policyv1.PodDisruptionBudget](s, it)
	if budget == nil {
		return 0
	}
	selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
	if err != nil {
		// A retry would not help. The budget is queued again when it is changed.
		return 0
	}

	// A pod that was evicted but is not being deleted yet stays in DisruptedPods,
	// and does not count as healthy.
	var expected, healthy int32
	leaving := map[string]metav1.Time{}
	sets := map[types.UID]bool{}
	for _, ref := range s.cluster.List(podResource, budget.Namespace) {
		pod := getObject[corev1.Pod](s, ref)
		if pod == nil || !selector.Matches(labels.Set(pod.Labels)) {
			continue
		}
		expected += s.expectedPodsFor(pod, sets)
		at, evicted := budget.Status.DisruptedPods[pod.Name]
		switch {
		case pod.DeletionTimestamp != nil:
		case evicted:
			leaving[pod.Name] = at
		case isReady(pod):
			healthy++
		}
	}

	desired, err := desiredHealthy(budget, int(expected))
	if err != nil {
		// As with an invalid selector, a retry would not help.
		return 0
	}

	update(s, it, "status", func(b *policyv1.PodDisruptionBudget) {
		allowed := metav1.Condition{
			Type:               policyv1.DisruptionAllowedCondition,
			Status:             metav1.ConditionTrue,
			Reason:             policyv1.SufficientPodsReason,
			ObservedGeneration: b.Generation,
		}
		if healthy <= desired {
			allowed.Status = metav1.ConditionFalse
			allowed.Reason = policyv1.InsufficientPodsReason
		}
		meta.SetStatusCondition(&b.Status.Conditions, allowed)

		b.Status.ObservedGeneration = b.Generation
		b.Status.DisruptedPods = leaving
		b.Status.ExpectedPods = expected
		b.Status.CurrentHealthy = healthy
		b.Status.DesiredHealthy = desired
		b.Status.DisruptionsAllowed = max(0, healthy-desired)
	})
	return 0
}

// expectedPodsFor returns the number of expected pods that a pod adds. The first pod
// of a replica set adds all replicas of the set, and its other pods add none. A
// pod without a replica set adds one.
func (s *Story) expectedPodsFor(pod *corev1.Pod, sets map[types.UID]bool) int32 {
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return 1
	}

	setKey := key.Key{Namespace: pod.Namespace, Name: owner.Name}
	set := getObject[appsv1.ReplicaSet](s, Ref{replicaSetResource, setKey})
	switch {
	case set == nil || set.UID != owner.UID:
		return 1
	case sets[set.UID]:
		return 0
	}
	sets[set.UID] = true
	return *set.Spec.Replicas
}

// desiredHealthy returns the number of healthy pods that a budget requires.
func desiredHealthy(b *policyv1.PodDisruptionBudget, expected int) (int32, error) {
	const roundUp = true
	if limit := b.Spec.MaxUnavailable; limit != nil {
		unavailable, err := intstr.GetScaledValueFromIntOrPercent(limit, expected, roundUp)
		return int32(max(0, expected-unavailable)), err
	}

	minAvailable := intstr.ValueOrDefault(b.Spec.MinAvailable, intstr.FromInt32(1))
	available, err := intstr.GetScaledValueFromIntOrPercent(minAvailable, expected, roundUp)
	return int32(available), err
}
