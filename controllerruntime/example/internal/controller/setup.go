package controller

import (
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	examplev1 "github.com/gocampus/hark/controllerruntime/example/api/v1"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
)

// SetupWithManager adds the controller to a manager of harkctrl.NewManager. The builder was ctrl.NewControllerManagedBy.
//
// ReadsOnDemand replaces a watch of Secrets with its index and mapping: a Pool is reconciled when the Secret that it has read
// changes. The cache keeps the content of only those Secrets.
func (r *PoolReconciler) SetupWithManager(mgr ctrl.Manager) error {
	return harkctrl.NewControllerManagedBy(mgr).
		For(&examplev1.Pool{}).
		Owns(&corev1.Pod{}).
		ReadsOnDemand(&corev1.Secret{}).
		Complete(r)
}
