package controller

import (
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"

	examplev1 "github.com/gocampus/hark/controllerruntime/example/internal/api/v1"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
)

// SetupWithManager adds the controller to a manager that was created by
// harkctrl.NewManager. It uses two optional features of Hark:
//
//   - The wrapper reconciles a Pool again when the Secret that it has read
//     changes. That replaces a watch of Secrets, with its index and mapping
//     function. With OnDemand, the cache keeps the content of only those
//     Secrets.
//   - harkctrl.NewQueue shares the workers' time fairly among namespaces.
func (r *PoolReconciler) SetupWithManager(mgr ctrl.Manager) error {
	wrapper, err := harkctrl.Wrap(mgr, r, harkctrl.WrapOptions{
		For:      &examplev1.Pool{},
		OnDemand: []client.Object{&corev1.Secret{}},
	})
	if err != nil {
		return err
	}

	return ctrl.NewControllerManagedBy(mgr).
		For(&examplev1.Pool{}).
		Owns(&corev1.Pod{}).
		WithOptions(controller.Options{NewQueue: harkctrl.NewQueue}).
		WatchesRawSource(wrapper.Source()).
		Complete(wrapper.Reconciler())
}
