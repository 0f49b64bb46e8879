package harkctrl_test

import (
	"context"
	"fmt"
	"slices"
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
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/gocampus/hark/harktest"
)

// The tests of this file run each scenario on controller-runtime too.

// step lets a second pass, sorts the new lines of world.seen, and ends them
// with the line "^ name". So likeStock compares the order of the steps, but not
// the order within one.
func (w *world) step(name string) {
	w.pass(time.Second)

	w.seen.mu.Lock()
	defer w.seen.mu.Unlock()
	from := len(w.seen.lines)
	for from > 0 && w.seen.lines[from-1][0] != '^' {
		from--
	}
	slices.Sort(w.seen.lines[from:])
	w.seen.lines = append(w.seen.lines, "^ "+name)
}

func TestManager_callsPredicatesAndHandlersOnceForEachEvent(t *testing.T) {
	isMine := predicate.NewPredicateFuncs(func(o client.Object) bool {
		return o.GetLabels()["class"] == "mine"
	})
	setups := map[string]func(w *world) setup{
		"For of metadata": func(*world) setup {
			return setup{forOptions: []builder.ForOption{builder.OnlyMetadata, builder.WithPredicates(isMine)}}
		},
		"Owns": func(*world) setup { return setup{ownsOptions: []builder.OwnsOption{}} },
		"a noisy predicate": func(w *world) setup {
			return setup{ownsOptions: []builder.OwnsOption{builder.OnlyMetadata}, filter: predicate.Funcs{
				CreateFunc: func(e event.CreateEvent) bool {
					w.seen.add("create %T %s %t", e.Object, e.Object.GetName(), e.IsInInitialList)
					return false
				},
				UpdateFunc: func(e event.UpdateEvent) bool {
					w.seen.add("update %s %v %v",
						e.ObjectNew.GetName(), e.ObjectOld.GetLabels(), e.ObjectNew.GetLabels())
					return false
				},
				DeleteFunc: func(e event.DeleteEvent) bool {
					w.seen.add("delete %s %v %t",
						e.Object.GetName(), e.Object.GetLabels(), e.DeleteStateUnknown)
					return true
				},
			}}
		},
	}

	for name, newSetup := range setups {
		for _, namespaces := range []map[string]cache.Config{nil, {"default": {}, "kube-system": {}}} {
			t.Run(fmt.Sprint(name, ", namespaces ", len(namespaces)), func(t *testing.T) {
				likeStock(t, func(w *world) {
					mine, other := w.createConfigMap("mine"), w.createConfigMap("other")
					w.label(mine, "class", "mine")
					secret := w.createSecret("old", ownerReference(mine, true), ownerReference(other, false))

					mgr := w.newManager(ctrl.Options{Cache: cache.Options{DefaultNamespaces: namespaces}})
					w.build(mgr, newSetup(w), func(_ context.Context, r ctrl.Request) (ctrl.Result, error) {
						w.seen.add("reconcile %s", r)
						return ctrl.Result{}, nil
					})

					w.start(mgr)
					w.step("start")
					w.step("idle")

					w.label(other, "class", "other")
					w.step("other class")

					w.label(secret, "class", "mine")
					w.step("child")

					w.check(w.server.Delete(w.Context(), secret))
					w.step("child deleted")

					w.label(other, "class", "mine")
					w.step("my class")

					w.check(w.server.Delete(w.Context(), mine))
					w.step("deleted")
				})
			})
		}
	}
}

func TestManager_addsAndRemovesAnInformerAfterTheStart(t *testing.T) {
	likeStock(t, func(w *world) {
		mgr := w.newManager(ctrl.Options{})
		c := w.build(mgr, setup{}, w.note)
		w.start(mgr)
		w.step("start")

		w.createSecret("existing")
		w.check(c.Watch(source.Kind(mgr.GetCache(), &corev1.Secret{},
			&handler.TypedEnqueueRequestForObject[*corev1.Secret]{})))
		w.step("watch")

		w.check(mgr.GetCache().RemoveInformer(w.Context(), &corev1.Secret{}))
		w.step("removed")

		w.createSecret("unseen")
		w.step("end")
	})
}

func TestManager_stopEndsTheContextAndWaitsForTheReconcile(t *testing.T) {
	likeStock(t, func(w *world) {
		w.createConfigMap("a")
		w.createConfigMap("b")
		mgr := w.newManager(ctrl.Options{})
		w.build(mgr, setup{}, func(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
			<-ctx.Done()
			time.Sleep(5 * time.Second)
			w.seen.add("a read works: %v",
				mgr.GetClient().Get(context.Background(), keyOf("a"), &corev1.ConfigMap{}))
			return ctrl.Result{}, nil
		})

		// Start the manager, and stop it while the first reconcile is running.
		w.start(mgr)()
		w.seen.add("stopped after %v", time.Since(w.began))
	})
}

func TestManager_electsALeader(t *testing.T) {
	for _, warmsUp := range []bool{false, true} {
		likeStock(t, func(w *world) {
			w.createConfigMap("a")
			var stops []func()
			for replica := range 2 {
				mgr := w.newManager(ctrl.Options{
					LeaderElection:                true,
					LeaderElectionNamespace:       "default",
					LeaderElectionID:              "lease",
					LeaderElectionReleaseOnCancel: true,
				})
				for _, elects := range []bool{true, false} {
					// Only a standby may warm up. Any other controller would wait for its
					// warm-up on a mutex, which stops virtual time.
					standsBy := elects && replica == 1
					options := controller.Options{
						NeedLeaderElection: &elects,
						EnableWarmup:       new(warmsUp && standsBy),
					}
					w.build(mgr, setup{options: options},
						func(_ context.Context, r ctrl.Request) (ctrl.Result, error) {
							w.seen.add("replica %d, elected %t: %s", replica, elects, r.Name)
							return ctrl.Result{}, nil
						})
				}
				stops = append(stops, w.start(mgr))
			}

			w.createConfigMap("b")
			w.step("two replicas")

			stops[0]()
			w.pass(10 * time.Second)
			w.step("failover")
		})
	}
}

func TestOwns_seesTheEndOfAChildThatOnlyAResponseHasShown(t *testing.T) {
	likeStock(t, func(w *world) {
		w.readsOwnWrites = true
		mgr := w.newManager(ctrl.Options{})
		api := mgr.GetClient()
		w.build(mgr, setup{ownsOptions: []builder.OwnsOption{}},
			func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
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

		// The controller creates the child, whose event is held back.
		lift := w.server.Inject(
			harktest.Fault{Verb: "watch", Resource: "secrets", EventDelay: 20 * time.Second})
		w.createConfigMap("a")
		w.pass(5 * time.Second)

		// The child is deleted, and both of its events are lost, so that neither
		// the watch nor the relist ever shows it.
		w.check(w.server.Delete(w.Context(), &corev1.Secret{ObjectMeta: named("a")}))
		w.check(w.server.Create(w.Context(), &corev1.ServiceAccount{ObjectMeta: named("later")}))
		w.server.Compact()
		w.server.CloseWatches()
		w.pass(10 * time.Millisecond)
		lift()

		// The owner must be reconciled anyway, and create the child again.
		w.pass(time.Hour)
		w.check(w.server.Get(w.Context(), &corev1.Secret{ObjectMeta: named("a")}))
		w.seen.add("the child exists")
	})
}
