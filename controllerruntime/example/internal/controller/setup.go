package controller

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	examplev1 "github.com/gocampus/hark/controllerruntime/example/api/v1"
)

// SetupWithManager adds the controller to a manager.
func (r *PoolReconciler) SetupWithManager(mgr ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(mgr).
		For(&examplev1.Pool{}).
		Owns(&corev1.Pod{}).
		Watches(&corev1.Secret{}, handler.EnqueueRequestsFromMapFunc(r.poolsOf)).
		Complete(r)
}

// poolsOf returns the Pools that use a Secret.
func (r *PoolReconciler) poolsOf(ctx context.Context, secret client.Object) (requests []ctrl.Request) {
	var pools examplev1.PoolList
	if err := r.List(ctx, &pools, client.InNamespace(secret.GetNamespace())); err != nil {
		ctrl.LoggerFrom(ctx).Error(err, "cannot list the Pools of a Secret")
	}
	for _, pool := range pools.Items {
		if pool.Spec.SecretName == secret.GetName() {
			requests = append(requests, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(&pool)})
		}
	}
	return requests
}
