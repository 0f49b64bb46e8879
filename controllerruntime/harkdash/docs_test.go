package harkdash_test

// This function has the snippets of docs/adopt.md. A test of suites/repository compares them.

import (
	"net/http"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkcache"
	"github.com/gocampus/hark/controllerruntime/harkdash"
	"github.com/gocampus/hark/controllerruntime/harkqueue"
	"github.com/gocampus/hark/observe/dash"
)

var _ = adopt

func adopt(cfg *rest.Config, r reconcile.Reconciler, check func(error)) {
	mgr, err := ctrl.NewManager(cfg, ctrl.Options{NewCache: harkcache.New})
	check(err)

	err = ctrl.NewControllerManagedBy(mgr).For(&appsv1.Deployment{}).WithOptions(controller.Options{NewQueue: harkqueue.New}).Complete(r)
	check(err)

	board := dash.New(dash.Options{})
	err = mgr.Add(&manager.Server{Name: "dashboard", Server: &http.Server{Addr: "127.0.0.1:8088", Handler: board}})
	check(err)

	err = harkdash.NewControllerManagedBy(mgr, board).For(&appsv1.Deployment{}).Owns(&corev1.Service{}).Complete(r)
	check(err)
}
