package harkqueue_test

// This function has the snippets of docs/adopt.md. A test of suites/repository compares them.

import (
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkcache"
	"github.com/gocampus/hark/controllerruntime/harkqueue"
)

var _ = adopt

func adopt(cfg *rest.Config, r reconcile.Reconciler, check func(error)) {
	mgr, err := ctrl.NewManager(cfg, ctrl.Options{NewCache: harkcache.New})
	check(err)

	err = ctrl.NewControllerManagedBy(mgr).For(&appsv1.Deployment{}).WithOptions(controller.Options{NewQueue: harkqueue.New}).Complete(r)
	check(err)
}
