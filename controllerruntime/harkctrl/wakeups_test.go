package harkctrl_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/harktest"
)

// The tests of this file check that no cure takes away a reconcile that controller-runtime gives.

func TestOwns_worksBesideTheMetadataOfTheOwner(t *testing.T) {
	likeStock(t, func(w *world) {
		mgr := w.newManager(ctrl.Options{})
		w.build(mgr, setup{forOptions: []builder.ForOption{builder.OnlyMetadata}, ownsOptions: []builder.OwnsOption{}}, w.note)
		w.start(mgr)
		owner := w.createConfigMap("a")
		w.step("created")
		w.createSecret("s", ownerReference(owner, true))
		w.step("child")
	})
}

func TestOwns_seesTheEndOfAChildThatOnlyAResponseHasShown(t *testing.T) {
	likeStock(t, func(w *world) {
		mgr := w.newManager(ctrl.Options{})
		api := mgr.GetClient()
		w.build(mgr, setup{ownsOptions: []builder.OwnsOption{}}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			var owner corev1.ConfigMap
			w.check(api.Get(ctx, r.NamespacedName, &owner))
			child := &corev1.Secret{ObjectMeta: named(r.Name)}
			if err := api.Get(ctx, r.NamespacedName, child); !apierrors.IsNotFound(err) {
				return ctrl.Result{}, err
			}
			child.OwnerReferences = []metav1.OwnerReference{ownerReference(&owner, true)}
			return ctrl.Result{RequeueAfter: time.Second}, api.Create(ctx, child)
		})
		w.start(mgr)
		w.pass(5 * time.Second)
		lift := w.server.Inject(harktest.Fault{Verb: "watch", Resource: "secrets", EventDelay: 20 * time.Second})
		w.createConfigMap("a")
		w.pass(5 * time.Second)
		w.check(w.server.Delete(w.Context(), &corev1.Secret{ObjectMeta: named("a")}))
		w.check(w.server.Create(w.Context(), &corev1.ServiceAccount{ObjectMeta: named("later")}))
		w.server.Compact()
		w.server.CloseWatches()
		w.pass(10 * time.Millisecond)
		lift()
		w.pass(time.Hour)
		w.seen.add("child: %v", w.server.Get(w.Context(), &corev1.Secret{ObjectMeta: named("a")}))
	})
}

func TestReconcile_runsForItsOwnWriteAfterATerminalError(t *testing.T) {
	likeStock(t, func(w *world) {
		w.createConfigMap("a")
		mgr := w.newManager(ctrl.Options{})
		w.build(mgr, setup{}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			var c corev1.ConfigMap
			w.check(mgr.GetClient().Get(ctx, r.NamespacedName, &c))
			w.seen.add("phase %q", c.Data["phase"])
			if c.Data != nil {
				return ctrl.Result{}, nil
			}
			c.Data = map[string]string{"phase": "Failed"}
			w.check(mgr.GetClient().Update(ctx, &c))
			return ctrl.Result{}, reconcile.TerminalError(errors.New("invalid"))
		})
		w.start(mgr)
	})
}

func TestReconcile_keepsItsTimersWhileTheCacheIsStale(t *testing.T) {
	likeStock(t, func(w *world) {
		w.createConfigMap("a")
		mgr := w.newManager(ctrl.Options{})
		w.build(mgr, setup{}, func(context.Context, ctrl.Request) (ctrl.Result, error) {
			w.seen.add("%v", time.Since(w.began).Round(time.Minute))
			return ctrl.Result{RequeueAfter: time.Minute}, nil
		})
		w.start(mgr)
		w.server.Inject(harktest.Fault{Resource: "configmaps", Code: 500})
		w.server.CloseWatches()
		w.pass(10 * time.Minute)
	})
}

func TestReconcile_cancelsATimerOnlyWithThePriorityQueue(t *testing.T) {
	for _, usesPriorityQueue := range []bool{true, false} {
		for _, later := range []time.Duration{0, 10 * time.Second, time.Hour} {
			likeStock(t, func(w *world) {
				a := w.createConfigMap("a")
				mgr := w.newManager(ctrl.Options{})
				delays := []time.Duration{time.Minute, later, 0, 0, 0}
				w.build(mgr, setup{options: controller.Options{UsePriorityQueue: &usesPriorityQueue}}, func(context.Context, ctrl.Request) (ctrl.Result, error) {
					w.seen.add("%v", time.Since(w.began).Round(time.Second))
					result := ctrl.Result{RequeueAfter: delays[0]}
					delays = delays[1:]
					return result, nil
				})
				w.start(mgr)
				w.label(a, "x", "y")
				w.pass(2 * time.Hour)
			})
		}
	}
}

func TestWatches_mappingListsTheNamespacesThatAreAllowed(t *testing.T) {
	inWorld(t, func(w *world) {
		w.createConfigMap("a")
		w.server.Inject(harktest.Fault{Resource: "configmaps", Namespace: "kube-system", Code: 403})
		mgr := w.newManager(ctrl.Options{Cache: cache.Options{DefaultNamespaces: map[string]cache.Config{"default": {}, "kube-system": {}}}})
		toAll := func(ctx context.Context, _ client.Object) (requests []reconcile.Request) {
			var all corev1.ConfigMapList
			w.check(mgr.GetClient().List(ctx, &all))
			for _, c := range all.Items {
				requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&c)})
			}
			return requests
		}
		w.build(mgr, setup{secrets: handler.EnqueueRequestsFromMapFunc(toAll)}, w.note)
		w.start(mgr)
		w.pass(time.Minute)
		w.expect("a")
		w.createSecret("s")
		w.expect("a")
		if err := mgr.GetClient().List(w.Context(), &corev1.ConfigMapList{}); err == nil {
			w.Error("a reader that is no mapping has taken one namespace for all")
		}
	})
}

func TestManager_showsAStaleKindThatOnlyReconcileNames(t *testing.T) {
	inWorld(t, func(w *world) {
		w.createConfigMap("a")
		mgr := w.newManager(ctrl.Options{})
		w.check(forConfigMaps(mgr).Complete(w.readSecret(mgr.GetClient())))
		w.start(mgr)
		w.server.Inject(harktest.Fault{Resource: "secrets", Code: 500})
		w.server.CloseWatches()
		w.pass(3 * time.Minute)
		for _, family := range must(ctrlmetrics.Registry.Gather()) {
			for _, series := range family.GetMetric() {
				if family.GetName() == "hark_informer_stale" && strings.Contains(series.String(), "secrets") && series.GetGauge().GetValue() == 1 {
					return
				}
			}
		}
		w.Error("hark_informer_stale does not show the Secrets")
	})
}
