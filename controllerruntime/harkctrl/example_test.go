package harkctrl_test

import (
	"log"
	"net/http"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/observe/dash"
)

// reconciler stands for your Reconciler.
var reconciler reconcile.Reconciler

func Example() {
	r := reconciler
	setupWithManager := func(mgr ctrl.Manager) error {
		return ctrl.NewControllerManagedBy(mgr).
			For(&appsv1.Deployment{}, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
			Owns(&corev1.Service{}).
			Complete(r)
	}

	cfg := ctrl.GetConfigOrDie()
	mgr, err := harkctrl.NewManager(cfg, ctrl.Options{})
	if err != nil {
		log.Fatal(err)
	}
	if err := setupWithManager(mgr); err != nil {
		log.Fatal(err)
	}
	if err := mgr.Start(ctrl.SetupSignalHandler()); err != nil {
		log.Fatal(err)
	}
}

func ExampleNewManager_dashboard() {
	cfg := ctrl.GetConfigOrDie()
	board := dash.New(dash.Options{})
	mgr, err := harkctrl.NewManager(cfg, ctrl.Options{}, board)
	if err != nil {
		log.Fatal(err)
	}
	err = mgr.Add(&manager.Server{Name: "dashboard", Server: &http.Server{Addr: "127.0.0.1:8088", Handler: board}})
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleWrap() {
	r := reconciler
	setupWithManager := func(mgr ctrl.Manager) error {
		wrapper, err := harkctrl.Wrap(mgr, r, harkctrl.WrapOptions{
			For:   &appsv1.Deployment{},
			Reads: []client.Object{&corev1.Secret{}},
		})
		if err != nil {
			return err
		}
		return ctrl.NewControllerManagedBy(mgr).
			For(&appsv1.Deployment{}).
			WatchesRawSource(wrapper.Source()).
			Complete(wrapper.Reconciler())
	}

	mgr, err := harkctrl.NewManager(ctrl.GetConfigOrDie(), ctrl.Options{})
	if err != nil {
		log.Fatal(err)
	}
	if err := setupWithManager(mgr); err != nil {
		log.Fatal(err)
	}
}

func ExampleNewQueue() {
	var mgr ctrl.Manager // your manager
	err := ctrl.NewControllerManagedBy(mgr).
		For(&appsv1.Deployment{}).
		WithOptions(controller.Options{MaxConcurrentReconciles: 4, NewQueue: harkctrl.NewQueue}).
		Complete(reconciler)
	if err != nil {
		log.Fatal(err)
	}
}
