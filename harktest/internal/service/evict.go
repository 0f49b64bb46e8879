package service

import (
	"errors"
	"fmt"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/object"
)

// Evict deletes a pod if its disruption budget allows it.
func (s *Service) Evict(t Target, e *policyv1.Eviction, o WriteOptions) error {
	if e.Name != t.Name {
		return BadRequest("name in URL does not match name in Eviction object")
	}
	if err := setOrCheckNamespace(t, e); err != nil {
		return err
	}
	pod, err := s.Get(t)
	if err != nil {
		return err
	}
	var d deleteRequest
	if e.DeleteOptions != nil {
		d.options = *e.DeleteOptions
	}
	if o.DryRun {
		d.options.DryRun = []string{metav1.DryRunAll}
	}
	o.DryRun = d.dryRun()
	if err := s.chargeDisruptionBudget(pod, o); err != nil {
		return err
	}
	_, _, err = s.deleteTarget(t, d)
	return err
}

// chargeDisruptionBudget counts the eviction of a pod in its disruption budget, if it has
// one.
func (s *Service) chargeDisruptionBudget(v *object.Version, o WriteOptions) error {
	pod := v.Object().(*corev1.Pod)
	if pod.DeletionTimestamp != nil || pod.Status.Phase != corev1.PodRunning && pod.Status.Phase != corev1.PodUnknown {
		return nil // nothing is disrupted
	}
	var budget *policyv1.PodDisruptionBudget
	for b := range storedObjects[*policyv1.PodDisruptionBudget](s, "poddisruptionbudgets.policy") {
		selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
		if b.Namespace != pod.Namespace || err != nil || selector.Empty() || !selector.Matches(labels.Set(pod.Labels)) {
			continue
		}
		if budget != nil {
			return GenericStatusError(http.StatusInternalServerError, "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.")
		}
		budget = b
	}
	if budget == nil || !isReady(pod) && mayEvictUnready(budget) {
		return nil
	}
	t := Target{Kind: s.kinds.ByObject(budget), Namespace: budget.Namespace, Name: budget.Name, Subresource: "status"}
	_, err := s.Update(t, func(current runtime.Object) (runtime.Object, error) {
		b := current.(*policyv1.PodDisruptionBudget)
		return b, recordDisruption(b, pod.Name)
	}, o)
	return err
}

func isReady(p *corev1.Pod) bool {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

// mayEvictUnready reports whether a budget allows the eviction of a pod that is
// not ready and thus not counted as healthy.
func mayEvictUnready(b *policyv1.PodDisruptionBudget) bool {
	if policy := b.Spec.UnhealthyPodEvictionPolicy; policy != nil && *policy == policyv1.AlwaysAllow {
		return true
	}
	return b.Status.CurrentHealthy >= b.Status.DesiredHealthy && b.Status.DesiredHealthy > 0
}

// recordDisruption records the eviction of a pod in a budget, or returns why it is not
// allowed.
func recordDisruption(b *policyv1.PodDisruptionBudget, pod string) error {
	switch status := &b.Status; {
	case status.ObservedGeneration < b.Generation:
		return budgetExceededError(10, "The disruption budget %s is still being processed by the server.", b.Name)
	case status.DisruptionsAllowed < 0:
		return apierrors.NewForbidden(policyv1.Resource("poddisruptionbudget"), b.Name, errors.New("pdb disruptions allowed is negative"))
	case status.DisruptionsAllowed == 0:
		return budgetExceededError(0, "The disruption budget %s needs %d healthy pods and has %d currently", b.Name, status.DesiredHealthy, status.CurrentHealthy)
	}
	b.Status.DisruptionsAllowed--
	if b.Status.DisruptionsAllowed == 0 {
		meta.SetStatusCondition(&b.Status.Conditions, metav1.Condition{
			Type: policyv1.DisruptionAllowedCondition, Status: metav1.ConditionFalse, Reason: policyv1.InsufficientPodsReason, ObservedGeneration: b.Status.ObservedGeneration,
		})
	}
	if b.Status.DisruptedPods == nil {
		b.Status.DisruptedPods = map[string]metav1.Time{}
	}
	b.Status.DisruptedPods[pod] = metav1.Now()
	return nil
}

func budgetExceededError(retryAfter int, cause string, args ...any) error {
	err := apierrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", retryAfter)
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: policyv1.DisruptionBudgetCause, Message: fmt.Sprintf(cause, args...)}}
	return err
}
