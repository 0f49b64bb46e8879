package harkctrl_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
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

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
)

var (
	readsSecrets = harkctrl.WrapOptions{
		For:   &corev1.ConfigMap{},
		Reads: []client.Object{&corev1.Secret{}},
	}
	demandsSecrets = harkctrl.WrapOptions{
		For:      &corev1.ConfigMap{},
		OnDemand: []client.Object{&corev1.Secret{}},
	}
	inTwoNamespaces = cache.Options{
		DefaultNamespaces: map[string]cache.Config{"default": {}, "kube-system": {}},
	}
)

// buildWrapped adds a controller of ConfigMaps with a wrapper.
func (w *world) buildWrapped(
	mgr ctrl.Manager, o harkctrl.WrapOptions, r reconcile.Func, options ...builder.ForOption,
) {
	wrapper := must.Get(harkctrl.Wrap(mgr, r, o))
	w.check(ctrl.NewControllerManagedBy(mgr).
		For(o.For, options...).
		WatchesRawSource(wrapper.Source()).
		Complete(wrapper.Reconciler()))
}

// getsItsSecret returns a Reconciler that notes the password in the Secret of its own name.
func (w *world) getsItsSecret(mgr ctrl.Manager) reconcile.Func {
	return func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		var secret corev1.Secret
		err := mgr.GetClient().Get(ctx, r.NamespacedName, &secret)
		w.seen.add("%s:%s", r.Name, secret.Data["password"])
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
}

func TestWrapper_reconcilesTheReadersOfAChange(t *testing.T) {
	wrappedCache := func(config *rest.Config, o cache.Options) (cache.Cache, error) {
		c, err := harkctrl.NewCache(config, o)
		return struct{ cache.Cache }{c}, err
	}

	for name, options := range map[string]ctrl.Options{
		"plain":             {},
		"namespaces":        {Cache: inTwoNamespaces},
		"wrapped cache":     {NewCache: wrappedCache},
		"no lazy informers": {Cache: cache.Options{ReaderFailOnMissingInformer: true}},
	} {
		for _, o := range []harkctrl.WrapOptions{readsSecrets, demandsSecrets} {
			t.Run(name, func(t *testing.T) {
				inWorld(t, func(w *world) {
					w.createConfigMap("a")
					w.createConfigMap("b")
					a := w.createSecret("a")
					mgr := struct{ ctrl.Manager }{w.newManager(options)}
					w.buildWrapped(mgr, o, w.getsItsSecret(mgr))

					w.start(mgr)
					w.expect("a:swordfish", "b:")

					w.createSecret("unread")
					w.expect()

					w.createSecret("b")
					w.expect("b:swordfish")

					w.check(w.server.Change(w.Context(), a, func() { a.Data["password"] = []byte("new") }))
					w.expect("a:new")

					w.check(w.server.Delete(w.Context(), a))
					w.expect("a:")
				})
			})
		}
	}
}

func TestWrapper_reconcilesTheReadersOfAList(t *testing.T) {
	byLabel := func(app string) client.ListOption { return client.MatchingLabels{"app": app} }
	byField := func(app string) client.ListOption { return client.MatchingFields{"app": app} }
	for _, o := range []harkctrl.WrapOptions{readsSecrets, demandsSecrets} {
		for _, selecting := range []func(string) client.ListOption{byLabel, byField} {
			inWorld(t, func(w *world) {
				mgr := w.newManager(ctrl.Options{Cache: inTwoNamespaces})
				w.check(mgr.GetFieldIndexer().IndexField(w.Context(), &corev1.Secret{}, "app",
					func(s client.Object) []string {
						return []string{s.GetLabels()["app"]}
					}))

				wrapper := must.Get(harkctrl.Wrap(mgr, reconcile.Func(
					func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
						var secrets corev1.SecretList
						err := mgr.GetClient().List(ctx, &secrets, selecting(r.Name))
						w.seen.add("%s:%d", r.Name, len(secrets.Items))
						return ctrl.Result{}, err
					},
				), o))
				plain := must.Get(controller.New("configmap", mgr,
					controller.Options{Reconciler: wrapper.Reconciler()}))
				w.check(plain.Watch(source.Kind(mgr.GetCache(), o.For,
					handler.EventHandler(&handler.EnqueueRequestForObject{}))))
				w.check(plain.Watch(wrapper.Source()))

				for _, name := range []string{"a", "b", "c"} {
					w.createConfigMap(name)
				}
				secret := w.createSecret("s")
				w.start(mgr)
				w.expect("a:0", "b:0", "c:0")

				w.label(secret, "app", "a")
				w.expect("a:1")

				w.label(secret, "app", "b")
				w.expect("a:0", "b:1")
			})
		}
	}
}

func TestWrapper_keepsAllReadsSinceTheLastSuccess(t *testing.T) {
	randtest.Run(t, 10, func(t *testing.T, seed uint64) {
		for _, o := range []harkctrl.WrapOptions{readsSecrets, demandsSecrets} {
			inWorld(t, func(w *world) { w.compareReadsWithAModel(o, rand.New(rand.NewPCG(seed, 0))) })
		}
	})
}

// compareReadsWithAModel lets a ConfigMap read random Secrets, and succeed or fail
// for good. After each step, it checks which Secrets cause another reconcile.
func (w *world) compareReadsWithAModel(o harkctrl.WrapOptions, random *rand.Rand) {
	names := []string{"w", "x", "y", "z"}
	object := w.createConfigMap("a")
	secrets := map[string]*corev1.Secret{}
	for _, name := range names {
		secrets[name] = w.createSecret(name)
	}

	mgr := w.newManager(ctrl.Options{})
	w.buildWrapped(mgr, o, w.followsItsAnnotations(mgr))
	w.start(mgr)
	w.expect("a")

	sinceSuccess := map[string]bool{} // the model: what the last success and later failures have read
	for step := range 20 {
		read := names[random.IntN(len(names))]
		fails := random.IntN(4) > 0
		w.check(w.server.Change(w.Context(), object, func() {
			object.Annotations = map[string]string{
				"step": fmt.Sprint(step), "read": read, "fails": fmt.Sprint(fails),
			}
		}))
		w.expect("a")

		if !fails {
			clear(sinceSuccess)
		}
		sinceSuccess[read] = true
		for _, name := range names {
			w.label(secrets[name], "step", fmt.Sprint(step))
			if sinceSuccess[name] {
				w.expect("a")
			} else {
				w.expect()
			}
		}
	}
}

func TestWrapper_dropsTheReadsOfEarlierFailuresOnlyBeyondTheLimit(t *testing.T) {
	for _, o := range []harkctrl.WrapOptions{readsSecrets, demandsSecrets} {
		for count, isKept := range map[int]bool{4000: true, 5500: false} {
			inWorld(t, func(w *world) {
				object := w.createConfigMap("a")
				mgr := w.newManager(ctrl.Options{})
				w.buildWrapped(mgr, o, w.followsItsAnnotations(mgr))
				w.start(mgr)
				w.expect("a")

				reconcileWith := func(read string, fails bool) {
					w.check(w.server.Change(w.Context(), object, func() {
						object.Annotations = map[string]string{"read": read, "fails": fmt.Sprint(fails)}
					}))
					w.expect("a")
				}
				var many strings.Builder
				for n := range count {
					fmt.Fprint(&many, " early-", n)
				}
				reconcileWith("success", false)
				reconcileWith(many.String(), true)
				reconcileWith("last", true)

				for name, wakes := range map[string]bool{"success": true, "early-0": isKept, "last": true} {
					w.createSecret(name)
					if wakes {
						w.expect("a")
					} else {
						w.expect()
					}
				}
				log := fmt.Sprint(w.log.take())
				if isLogged := strings.Contains(log, "reads of its earlier failures"); isLogged == isKept {
					t.Errorf("after %d Gets, the log is: %s", count, log)
				}
			})
		}
	}
}

// followsItsAnnotations returns a Reconciler that reads the Secrets that the
// annotation "read" names. It returns a terminal error if "fails" is true.
func (w *world) followsItsAnnotations(mgr ctrl.Manager) reconcile.Func {
	return func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		w.seen.add("%s", r.Name)
		var object corev1.ConfigMap
		if err := mgr.GetClient().Get(ctx, r.NamespacedName, &object); err != nil {
			return ctrl.Result{}, err
		}

		for name := range strings.FieldsSeq(object.Annotations["read"]) {
			_ = mgr.GetClient().Get(ctx, keyOf(name), &corev1.Secret{})
		}
		if object.Annotations["fails"] == "true" {
			return ctrl.Result{}, reconcile.TerminalError(errors.New("it fails"))
		}
		return ctrl.Result{}, nil
	}
}

func TestWrapper_fetchesEachVersionOnceOnDemand(t *testing.T) {
	inWorld(t, func(w *world) {
		owner := w.createConfigMap("a")
		secret := w.createSecret("a")
		w.createConfigMap("without")
		w.createSecret("unread")
		mgr := w.newManager(ctrl.Options{})
		w.buildWrapped(mgr, demandsSecrets, w.getsItsSecret(mgr))
		w.start(mgr)

		// The Secret is read three times, in two versions. Each fetch is a list
		// request.
		w.label(owner, "again", "yes")
		w.pass(time.Second)
		w.label(secret, "changed", "yes")
		w.expect("a:swordfish", "a:swordfish", "a:swordfish", "without:")

		if lists, watches := w.requests("list", "secrets"), w.requests("watch", "secrets"); lists != 2 || watches != 1 {
			t.Errorf("%d lists and %d watches of Secrets, want 2 and 1", lists, watches)
		}
	})
}

func TestWrapper_forgetsAnObjectWhoseDeletionAPredicateDrops(t *testing.T) {
	inWorld(t, func(w *world) {
		owner := w.createConfigMap("a")
		mgr := w.newManager(ctrl.Options{})
		noDeletions := predicate.Funcs{DeleteFunc: func(event.DeleteEvent) bool { return false }}
		w.buildWrapped(mgr, readsSecrets, w.getsItsSecret(mgr), builder.WithPredicates(noDeletions))
		w.start(mgr)

		// The deletion causes no reconcile. The expected one is from the start.
		w.check(w.server.Delete(w.Context(), owner))
		w.expect("a:")

		w.createSecret("a")
		w.expect()
	})
}

func TestWrapper_namesWhatASetupLacks(t *testing.T) {
	uncached := ctrl.Options{
		Client: client.Options{Cache: &client.CacheOptions{DisableFor: readsSecrets.Reads}},
	}
	for want, c := range map[string]struct {
		options                         ctrl.Options
		isStock, noSource, noReconciler bool
	}{
		"WatchesRawSource":     {noSource: true},
		"wrapper.Reconciler()": {noReconciler: true},
		"harkctrl.NewManager":  {isStock: true},
		"does not belong":      {options: ctrl.Options{NewCache: cache.New}},
		"DisableFor":           {options: uncached},
	} {
		inWorld(t, func(w *world) {
			w.isStock = c.isStock
			mgr := w.newManager(c.options)
			r := reconcile.Reconciler(reconcile.Func(w.note))
			wrapper := must.Get(harkctrl.Wrap(mgr, r, readsSecrets))

			b := ctrl.NewControllerManagedBy(mgr).For(&corev1.ConfigMap{})
			if !c.noSource {
				b.WatchesRawSource(wrapper.Source())
			}
			if !c.noReconciler {
				r = wrapper.Reconciler()
			}
			w.check(b.Complete(r))

			ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
			defer cancel()
			if err := mgr.Start(ctx); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("Start = %v, want an error with %q", err, want)
			}
			w.pass(time.Minute)
		})
	}
}

func TestWrapper_reconcilesTheReaderOfAWriteThatALongOutageHasDropped(t *testing.T) {
	inWorld(t, func(w *world) {
		w.readsOwnWrites = true
		secret := w.createSecret("s")
		mgr := w.newManager(ctrl.Options{})

		// The relist of the ConfigMaps would cause a reconcile too.
		skipsRelists := builder.WithPredicates(predicate.ResourceVersionChangedPredicate{})
		w.buildWrapped(mgr, readsSecrets, func(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
			var found corev1.SecretList
			err := mgr.GetClient().List(ctx, &found, client.MatchingLabels{"n": "0"})
			w.seen.add("%d", len(found.Items))
			return ctrl.Result{}, err
		}, skipsRelists)
		w.start(mgr)
		w.check(mgr.GetClient().List(w.Context(), &corev1.SecretList{}))

		write := func(n int) {
			secret.Labels = map[string]string{"n": fmt.Sprint(n)}
			w.check(mgr.GetClient().Update(w.Context(), secret))
		}

		lift := w.server.Inject(harktest.Fault{Verb: "watch", Resource: "secrets", EventDelay: time.Hour})
		write(0)
		w.createConfigMap("a")
		w.expect("1")

		// The cache keeps only the latest writes of a key for its handlers, so
		// these push out the state that the reconciler has read.
		for n := range 50 {
			write(1 + n)
		}
		w.server.Compact()
		w.server.CloseWatches()
		lift()
		w.pass(time.Minute)
		w.expect("0")
	})
}
