package harkctrl_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"
)

// The tests of this file run each scenario on controller-runtime too.

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// step lets a second pass, and sorts the lines that it has brought.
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

func TestBuilder_resultsMeanWhatTheyDid(t *testing.T) {
	failure := errors.New("failure")
	requeue := ctrl.Result{Requeue: true} //nolint:staticcheck // existing reconcilers use it
	type answer = func(ctx context.Context, call int) (ctrl.Result, error)
	answers := map[string]answer{
		"error":              func(context.Context, int) (ctrl.Result, error) { return ctrl.Result{}, failure },
		"error with a delay": func(context.Context, int) (ctrl.Result, error) { return ctrl.Result{RequeueAfter: time.Hour}, failure },
		"terminal error":     func(context.Context, int) (ctrl.Result, error) { return requeue, reconcile.TerminalError(failure) },
		"Requeue":            func(context.Context, int) (ctrl.Result, error) { return requeue, nil },
		"RequeueAfter": func(context.Context, int) (ctrl.Result, error) {
			return ctrl.Result{RequeueAfter: 7 * time.Second}, nil
		},
		"panic":                 func(context.Context, int) (ctrl.Result, error) { panic(reconcile.TerminalError(failure)) },
		"ReconciliationTimeout": func(ctx context.Context, _ int) (ctrl.Result, error) { <-ctx.Done(); return ctrl.Result{}, ctx.Err() },
		"a success in between": func(_ context.Context, call int) (ctrl.Result, error) {
			if call%4 == 0 {
				return ctrl.Result{RequeueAfter: 9 * time.Second}, nil
			}
			return ctrl.Result{}, failure
		},
	}
	for name, answer := range answers {
		for _, hasLimiter := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", limiter ", hasLimiter), func(t *testing.T) {
				likeStock(t, func(w *world) {
					mgr := w.newManager(ctrl.Options{})
					options := controller.Options{ReconciliationTimeout: 3 * time.Second}
					if hasLimiter {
						options.RateLimiter = workqueue.NewTypedItemFastSlowRateLimiter[reconcile.Request](time.Second, 11*time.Second, 2)
					}
					calls := 0
					w.build(mgr, setup{options: options}, func(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
						calls++
						w.seen.add("%v, with an ID: %t", time.Since(w.began), controller.ReconcileIDFromContext(ctx) != "")
						return answer(ctx, calls)
					})
					w.start(mgr)
					c := w.createConfigMap("a")
					w.pass(time.Minute + time.Millisecond)
					w.label(c, "changed", "yes")
					w.pass(time.Minute)
					w.seen.add("%d errors are logged", w.log.count("Reconciler error"))
				})
			})
		}
	}
}

func TestBuilder_stepsWithRequeueAreNotSlowedDown(t *testing.T) {
	likeStock(t, func(w *world) {
		mgr := w.newManager(ctrl.Options{})
		w.build(mgr, setup{}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			var c corev1.ConfigMap
			w.check(mgr.GetClient().Get(ctx, r.NamespacedName, &c))
			if len(c.Data["steps"]) == 30 {
				return ctrl.Result{}, nil
			}
			c.Data = map[string]string{"steps": c.Data["steps"] + "x"}
			return ctrl.Result{Requeue: true}, mgr.GetClient().Update(ctx, &c) //nolint:staticcheck // existing reconcilers use it
		})
		w.start(mgr)
		c := w.createConfigMap("a")
		w.pass(time.Second)
		w.check(w.server.Get(w.Context(), c))
		w.seen.add("%d steps", len(c.Data["steps"]))
	})
}

func TestBuilder_callsPredicatesAndHandlersOnceForEachEvent(t *testing.T) {
	isMine := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetLabels()["class"] == "mine" })
	toName := func(name string) []reconcile.Request { return []reconcile.Request{{NamespacedName: keyOf(name)}} }
	setups := map[string]func(w *world) setup{
		"For":                func(*world) setup { return setup{} },
		"For with predicate": func(*world) setup { return setup{forOptions: []builder.ForOption{builder.WithPredicates(isMine)}} },
		"For of metadata": func(*world) setup {
			return setup{forOptions: []builder.ForOption{builder.OnlyMetadata, builder.WithPredicates(isMine)}}
		},
		"Owns":           func(*world) setup { return setup{ownsOptions: []builder.OwnsOption{}} },
		"Owns of any":    func(*world) setup { return setup{ownsOptions: []builder.OwnsOption{builder.MatchEveryOwner}} },
		"Owns, filtered": func(*world) setup { return setup{ownsOptions: []builder.OwnsOption{}, filter: isMine} },
		"a noisy predicate": func(w *world) setup {
			return setup{ownsOptions: []builder.OwnsOption{builder.OnlyMetadata}, filter: predicate.Funcs{
				CreateFunc: func(e event.CreateEvent) bool {
					w.seen.add("create %T %s %t", e.Object, e.Object.GetName(), e.IsInInitialList)
					return false
				},
				UpdateFunc: func(e event.UpdateEvent) bool {
					w.seen.add("update %s %v %v", e.ObjectNew.GetName(), e.ObjectOld.GetLabels(), e.ObjectNew.GetLabels())
					return false
				},
				DeleteFunc: func(e event.DeleteEvent) bool {
					w.seen.add("delete %s %v %t", e.Object.GetName(), e.Object.GetLabels(), e.DeleteStateUnknown)
					return true
				},
			}}
		},
		"a mapping without For": func(*world) setup {
			return setup{without: true, secrets: handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
				return toName("of-" + o.GetName())
			})}
		},
		"a mapping to keys that no cache has": func(*world) setup {
			return setup{secrets: handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
				return []reconcile.Request{{}, {NamespacedName: client.ObjectKey{Namespace: "elsewhere", Name: o.GetName()}}}
			})}
		},
		"a handler with delays": func(*world) setup {
			return setup{forOptions: []builder.ForOption{builder.WithPredicates(isMine)}, secrets: handler.Funcs{
				CreateFunc: func(_ context.Context, _ event.CreateEvent, q queue) {
					q.AddAfter(toName("other")[0], 2500*time.Millisecond)
				},
				DeleteFunc: func(_ context.Context, _ event.DeleteEvent, q queue) { q.AddRateLimited(toName("limited")[0]) },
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

func TestBuilder_takesSourcesBeforeAndAfterTheStart(t *testing.T) {
	likeStock(t, func(w *world) {
		events := make(chan event.GenericEvent, 1)
		events <- event.GenericEvent{Object: &corev1.ConfigMap{ObjectMeta: named("early")}}
		mgr := w.newManager(ctrl.Options{})
		c := w.build(mgr, setup{source: source.Channel(events, &handler.EnqueueRequestForObject{})}, w.note)
		w.start(mgr)
		w.step("start")
		events <- event.GenericEvent{Object: &corev1.ConfigMap{ObjectMeta: named("late")}}
		w.step("channel")
		w.createSecret("existing")
		w.check(c.Watch(source.Kind(mgr.GetCache(), &corev1.Secret{}, &handler.TypedEnqueueRequestForObject[*corev1.Secret]{})))
		w.step("watch")
		w.check(mgr.GetCache().RemoveInformer(w.Context(), &corev1.Secret{}))
		w.step("removed")
		w.createSecret("unseen")
		w.step("end")
	})
}

func TestBuilder_hasAsManyWorkers(t *testing.T) {
	likeStock(t, func(w *world) {
		for i := range 9 {
			w.createConfigMap(fmt.Sprint("c", i))
		}
		var o ctrl.Options
		o.Controller.GroupKindConcurrency = map[string]int{"ConfigMap": 3}
		mgr := w.newManager(o)
		w.build(mgr, setup{}, func(context.Context, ctrl.Request) (ctrl.Result, error) {
			w.seen.add("%v", time.Since(w.began).Round(time.Minute))
			time.Sleep(time.Minute)
			return ctrl.Result{}, nil
		})
		w.start(mgr)
		w.pass(5 * time.Minute)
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
			w.seen.add("a read works: %v", mgr.GetClient().Get(context.Background(), keyOf("a"), &corev1.ConfigMap{}))
			return ctrl.Result{}, nil
		})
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
					LeaderElection: true, LeaderElectionNamespace: "default", LeaderElectionID: "lease", LeaderElectionReleaseOnCancel: true,
				})
				for _, elects := range []bool{true, false} {
					standsBy := elects && replica == 1 // otherwise the start waits for the warm-up on a mutex, which stops virtual time
					options := controller.Options{NeedLeaderElection: &elects, EnableWarmup: new(warmsUp && standsBy)}
					w.build(mgr, setup{options: options}, func(_ context.Context, r ctrl.Request) (ctrl.Result, error) {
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
