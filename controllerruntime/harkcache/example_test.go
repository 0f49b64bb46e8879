package harkcache_test

import (
	"log"

	appsv1 "k8s.io/api/apps/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkcache"
	"github.com/gocampus/hark/controllerruntime/harkqueue"
)

// A manager with the compact cache, and a controller with Hark's order of work.
func ExampleNew() {
	var r reconcile.Reconciler // yours
	cfg := ctrl.GetConfigOrDie()
	mgr, err := ctrl.NewManager(cfg, ctrl.Options{NewCache: harkcache.New})
	if err != nil {
		log.Fatal(err)
	}
	err = ctrl.NewControllerManagedBy(mgr).
		For(&appsv1.Deployment{}).
		WithOptions(controller.Options{
			MaxConcurrentReconciles: 4, // a second call of WithOptions would drop this
			NewQueue:                harkqueue.New,
		}).
		Complete(r)
	if err != nil {
		log.Fatal(err)
	}
}
