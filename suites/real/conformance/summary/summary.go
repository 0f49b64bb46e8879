// Package summary is the example controller of examples/internal/summary,
// written with controller-runtime instead of Hark. Both versions must pass the
// test in internal/testing/summarytest, which runs on harktest.
package summary

import (
	"context"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
)

// summaryName is the name of the controller and of its ConfigMaps.
const summaryName = "summary"

// Reconciler maintains a summary for each namespace. The summary is a ConfigMap
// with an entry for each Service that has a selector, whose value is the number
// of ready Pods that the Service selects.
type Reconciler struct{ client.Client }

// SetupWithManager adds the controller to a manager.
func (r *Reconciler) SetupWithManager(manager ctrl.Manager) error {
	isSummary := predicate.NewPredicateFuncs(func(o client.Object) bool {
		return o.GetName() == summaryName
	})
	return ctrl.NewControllerManagedBy(manager).
		Named(summaryName).
		For(&corev1.ConfigMap{}, builder.WithPredicates(isSummary)).
		Watches(&corev1.Service{}, handler.EnqueueRequestsFromMapFunc(toSummary)).
		Watches(&corev1.Pod{}, handler.EnqueueRequestsFromMapFunc(toSummary)).
		Complete(r)
}

// Reconcile creates or updates the summary of the request's namespace.
func (r *Reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	data, err := r.readyPods(ctx, request.Namespace)
	if err != nil {
		return ctrl.Result{}, err
	}

	summary := &corev1.ConfigMap{
		Namespace: request.Namespace, Name: summaryName,
	}
	_, err = controllerutil.CreateOrUpdate(ctx, r.Client, summary, func() error {
		summary.Data = data
		return nil
	})
	return ctrl.Result{}, err
}

// toSummary returns a request for the summary of the object's namespace.
func toSummary(_ context.Context, object client.Object) []ctrl.Request {
	key := types.NamespacedName{Namespace: object.GetNamespace(), Name: summaryName}
	return []ctrl.Request{{NamespacedName: key}}
}

// readyPods returns the data of a namespace's summary: the number of ready
// Pods, by the name of the Service.
func (r *Reconciler) readyPods(ctx context.Context, namespace string) (map[string]string, error) {
	var services corev1.ServiceList
	if err := r.List(ctx, &services, client.InNamespace(namespace)); err != nil {
		return nil, err
	}

	data := map[string]string{}
	for _, service := range services.Items {
		// A Service without a selector selects no Pods, but a list with an
		// empty selector would return all of them.
		if len(service.Spec.Selector) == 0 {
			continue
		}

		var pods corev1.PodList
		selector := client.MatchingLabels(service.Spec.Selector)
		if err := r.List(ctx, &pods, client.InNamespace(namespace), selector); err != nil {
			return nil, err
		}

		ready := 0
		for _, pod := range pods.Items {
			if slices.ContainsFunc(pod.Status.Conditions, isReady) {
				ready++
			}
		}
		data[service.Name] = strconv.Itoa(ready)
	}
	return data, nil
}

func isReady(c corev1.PodCondition) bool {
	return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
}
