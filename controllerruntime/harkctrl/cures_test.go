package harkctrl_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkcache"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/controllerruntime/harkqueue"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/observe/metrics"
)

func forConfigMaps(mgr ctrl.Manager, options ...builder.ForOption) *harkctrl.Builder {
	return harkctrl.NewControllerManagedBy(mgr).For(&corev1.ConfigMap{}, options...)
}

// readSecret returns a Reconciler that reads its object and the Secret of its name, and notes whether that exists.
func (w *world) readSecret(c client.Client) reconcile.Func {
	return func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		if err := c.Get(ctx, r.NamespacedName, &corev1.ConfigMap{}); err != nil {
			return ctrl.Result{}, client.IgnoreNotFound(err)
		}
		var secret corev1.Secret
		if err := c.Get(ctx, r.NamespacedName, &secret); client.IgnoreNotFound(err) != nil {
			return ctrl.Result{}, err
		}
		w.seen.add("%s:%s", r.Name, secret.Data["password"])
		return ctrl.Result{}, nil
	}
}

func TestReads_showOwnWritesUnderALateWatch(t *testing.T) {
	for _, writer := range []string{"manager's client", "manager's configuration", "first configuration"} {
		t.Run(writer, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: 3 * time.Second})
				w.createConfigMap("a")
				mgr := w.newManager(ctrl.Options{})
				config := mgr.GetConfig()
				if writer == "first configuration" {
					config = w.server.Config()
				}
				secrets := kubernetes.NewForConfigOrDie(config).CoreV1().Secrets("default")
				w.build(mgr, setup{}, func(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
					var list corev1.SecretList
					err := mgr.GetClient().List(ctx, &list)
					for i := len(list.Items); i < 5 && err == nil; i++ {
						secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "default", GenerateName: "s-"}}
						if writer == "manager's client" {
							err = mgr.GetClient().Create(ctx, secret)
						} else {
							_, err = secrets.Create(ctx, secret, metav1.CreateOptions{})
						}
					}
					return ctrl.Result{RequeueAfter: time.Second}, err
				})
				w.start(mgr)
				w.pass(20 * time.Second)
				created, warnings := w.requests("create", "secrets"), w.log.count("not made from the manager's GetConfig")
				if writer == "first configuration" && warnings != 1 || writer != "first configuration" && (created != 5 || warnings != 0) {
					t.Errorf("%d Secrets instead of 5, and %d warnings", created, warnings)
				}
			})
		})
	}
}

func TestReconcile_ownWriteAfterAnErrorKeepsTheBackoff(t *testing.T) {
	inWorld(t, func(w *world) {
		c := w.createConfigMap("a")
		mgr := w.newManager(ctrl.Options{})
		w.build(mgr, setup{}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			w.seen.add("run")
			var own corev1.ConfigMap
			w.check(mgr.GetClient().Get(ctx, r.NamespacedName, &own))
			own.Data = map[string]string{"failures": own.Data["failures"] + "x"}
			return ctrl.Result{}, errors.Join(mgr.GetClient().Update(ctx, &own), errors.New("failure"))
		})
		w.start(mgr)
		w.pass(time.Minute)
		if runs := len(w.seen.take()); runs != 14 { // one at once, and then 10 ms, doubled
			t.Errorf("%d runs in a minute", runs)
		}
		w.label(c, "repaired", "yes")
		w.expect("run")
	})
}

func TestReads_reconcileTheReadersOfAChange(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.createConfigMap("a")
		w.createConfigMap("b")
		mgr := w.newManager(ctrl.Options{})
		isNotMuted := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetLabels()["muted"] == "" })
		w.check(forConfigMaps(mgr, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
			Reads(&corev1.Secret{}, isNotMuted).Reads(&corev1.ConfigMap{}).Complete(w.readSecret(mgr.GetClient())))
		w.start(mgr)
		w.expect("a:", "b:")
		secret := w.createSecret("a")
		w.createSecret("unread")
		w.expect("a:swordfish")
		w.label(a, "predicate", "decides")
		w.label(secret, "muted", "yes")
		w.expect()
		w.label(secret, "muted", "")
		w.expect("a:swordfish")
		w.check(w.server.Delete(w.Context(), secret))
		w.expect("a:")
		w.check(w.server.Delete(w.Context(), a))
		w.pass(time.Second)
		w.createSecret("a")
		w.expect()
	})
}

func TestReads_ofAKindThatIsNotNamedWorkAndCauseNoReconcile(t *testing.T) {
	inWorld(t, func(w *world) {
		w.createConfigMap("a")
		secret := w.createSecret("a")
		mgr := w.newManager(ctrl.Options{})
		w.check(forConfigMaps(mgr).Complete(w.readSecret(mgr.GetClient())))
		w.start(mgr)
		w.expect("a:swordfish")
		w.label(secret, "changed", "yes")
		w.expect()
	})
}

func TestReadsOnDemand_fetchesOnlyWhatIsRead(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.createConfigMap("a")
		secret := w.createSecret("a")
		w.createSecret("unread")
		mgr := w.newManager(ctrl.Options{})
		w.check(forConfigMaps(mgr).Owns(&corev1.Secret{}).ReadsOnDemand(&corev1.Secret{}).Complete(w.readSecret(mgr.GetClient())))
		w.start(mgr)
		w.expect("a:swordfish")
		expectFetches := func(want int) {
			t.Helper()
			w.pass(time.Second)
			if got := w.requests("list", "secrets"); got != want {
				t.Errorf("%d fetches, want %d", got, want)
			}
			w.server.ForgetRequests()
		}
		w.server.ForgetRequests()
		w.createSecret("child", ownerReference(a, true))
		w.expect("a:swordfish")
		expectFetches(0)
		w.check(w.server.Change(w.Context(), secret, func() { secret.Data["password"] = []byte("new") }))
		w.expect("a:new")
		expectFetches(1)

		var read corev1.Secret // as a webhook would
		w.check(mgr.GetClient().Get(w.Context(), keyOf("unread"), &read))
		if err := mgr.GetClient().Get(w.Context(), keyOf("missing"), &corev1.Secret{}); !apierrors.IsNotFound(err) || len(read.Data) != 1 {
			t.Errorf("got %v and %v", read.Data, err)
		}
		expectFetches(1)
	})
}

func TestReconcile_waitsForAPermissionWithoutFailingOrBlockingOthers(t *testing.T) {
	inWorld(t, func(w *world) {
		grant := w.server.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden})
		w.createConfigMap("reader")
		mgr := w.newManager(ctrl.Options{})
		w.check(forConfigMaps(mgr).Complete(reconcile.Func(func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			if r.Name == "reader" {
				return w.readSecret(mgr.GetClient())(ctx, r)
			}
			return w.note(ctx, r)
		})))
		w.start(mgr)
		w.createConfigMap("other")
		w.expect("other")
		w.pass(time.Minute)
		grant()
		w.pass(time.Minute)
		w.expect("reader:")
		if w.log.count("Reconciler error") != 0 || w.log.count("watch failed") == 0 {
			t.Errorf("logged %q", w.log.take())
		}
	})
}

func TestReconcile_waitsForAStaleCacheThatOtherReadersStillGet(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.createConfigMap("a")
		w.createSecret("a")
		mgr := w.newManager(ctrl.Options{})
		w.check(forConfigMaps(mgr).Complete(w.readSecret(mgr.GetClient())))
		w.start(mgr)
		w.expect("a:swordfish")
		repair := w.server.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden})
		w.server.CloseWatches()
		w.pass(2 * time.Minute)
		w.label(a, "changed", "yes")
		w.expect()
		w.check(mgr.GetClient().Get(w.Context(), keyOf("a"), &corev1.Secret{}))
		repair()
		w.pass(time.Minute)
		w.expect("a:swordfish")
	})
}

func TestManager_startsANamespaceThatWasForbidden(t *testing.T) {
	inWorld(t, func(w *world) {
		isMine := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetName() != "refused" })
		a := w.createConfigMap("a")
		w.createConfigMap("refused")
		w.createSecret("orphan", metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: "gone", UID: a.UID, Controller: new(true)})
		grant := w.server.Inject(harktest.Fault{Resource: "configmaps", Namespace: "default", Code: http.StatusForbidden})
		mgr := w.newManager(ctrl.Options{Cache: cache.Options{DefaultNamespaces: map[string]cache.Config{"default": {}, "kube-system": {}}}})
		w.check(forConfigMaps(mgr, builder.WithPredicates(isMine)).Owns(&corev1.Secret{}).Complete(reconcile.Func(w.note)))
		w.start(mgr)
		w.check(w.server.Create(w.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "allowed"}}))
		w.pass(time.Minute)
		w.expect("allowed")
		grant()
		w.pass(time.Minute)
		if w.seen.count("a") == 0 || w.seen.count("gone") == 0 || w.seen.count("refused") > 0 {
			t.Errorf("reconciled %q", w.seen.take())
		}
	})
}

func TestReconcile_takesChangesBeforeTheBacklogAndTheNewestFirst(t *testing.T) {
	inWorld(t, func(w *world) {
		for i := range 100 {
			w.createConfigMap(fmt.Sprint("old-", i))
		}
		mgr := w.newManager(ctrl.Options{})
		w.build(mgr, setup{}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			time.Sleep(2 * time.Second)
			return w.note(ctx, r)
		})
		w.start(mgr)
		w.createConfigMap("new")
		w.pass(6 * time.Second)
		if got := strings.Join(w.seen.take(), " "); got != "old-99 new old-98" {
			t.Errorf("got %s", got)
		}
	})
}

func TestManager_sharesCacheAndMetricsWithAStockController(t *testing.T) {
	inWorld(t, func(w *world) {
		w.createConfigMap("a")
		mgr := w.newManager(ctrl.Options{})
		w.check(forConfigMaps(mgr).Named("ported").Complete(w.readSecret(mgr.GetClient())))
		w.check(ctrl.NewControllerManagedBy(mgr).For(&corev1.ConfigMap{}).Named("stock").Complete(w.readSecret(mgr.GetClient())))
		must(metrics.New(ctrlmetrics.Registry, metrics.Options{})) // for a hark.Controller beside them
		w.start(mgr)
		w.expect("a:", "a:")
		if watches := w.requests("watch", "configmaps") + w.requests("watch", "secrets"); watches != 2 {
			t.Errorf("%d watches for two kinds", watches)
		}
		var text strings.Builder
		for _, family := range must(ctrlmetrics.Registry.Gather()) {
			must(expfmt.MetricFamilyToText(&text, family))
		}
		for _, series := range []string{
			`controller_runtime_reconcile_total{controller="ported",result="success"} `, `controller_runtime_reconcile_total{controller="stock",result="success"} `,
			`workqueue_adds_total{controller="ported",name="ported"} `, `workqueue_work_duration_seconds_count{controller="ported",name="ported"} `,
			`hark_controller_synced{controller="ported"} `, `hark_informer_objects{informer="configmaps in all namespaces (v1)"} `,
		} {
			if !strings.Contains(text.String(), "\n"+series) || strings.Contains(text.String(), "\n"+series+"0\n") {
				t.Errorf("%s is missing or 0", series)
			}
		}
	})
}

func TestManager_showsCausesReadsAndErrorsOnTheDashboard(t *testing.T) {
	inWorld(t, func(w *world) {
		w.createConfigMap("a")
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		fail := reconcile.Func(func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			var secret corev1.Secret
			if err := mgr.GetClient().Get(ctx, r.NamespacedName, &secret); err != nil {
				return ctrl.Result{}, client.IgnoreNotFound(err)
			}
			return ctrl.Result{}, reconcile.TerminalError(fmt.Errorf("cannot log in with %s", secret.Data["password"]))
		})
		w.check(forConfigMaps(mgr).Reads(&corev1.Secret{}).Complete(fail))
		w.check(harkctrl.NewControllerManagedBy(mgr).Named("loose").Watches(&corev1.Secret{}, &handler.EnqueueRequestForObject{}).Complete(fail))
		expectPage := func(path string, want ...string) {
			t.Helper()
			response := httptest.NewRecorder()
			board.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
			page := response.Body.String()
			for _, text := range want {
				if !strings.Contains(page, text) || strings.Contains(page, "swordfish") {
					t.Errorf("%s lacks %q, or shows the Secret: %s", path, text, page)
				}
			}
		}
		expectPage("/api/state", "not-started")
		w.start(mgr)
		w.createSecret("a")
		w.pass(2 * time.Second)
		expectPage("/api/state", `"configmap"`, `"loose"`)
		expectPage("/api/keys", "parked", "cannot log in")
		expectPage("/api/keys/configmap/default/a", "Secret", "cannot log in")
		expectPage("/api/keys/loose/default/a", "Secret", "cannot log in")
	})
}

func TestManager_resyncsAtTheSyncPeriod(t *testing.T) {
	inWorld(t, func(w *world) {
		w.createConfigMap("a")
		mgr := w.newManager(ctrl.Options{Cache: cache.Options{SyncPeriod: new(time.Minute)}})
		w.build(mgr, setup{}, w.note)
		w.start(mgr)
		w.pass(150 * time.Second)
		w.expect("a", "a", "a")
	})
}

func TestUnwrap_takesWatchesOfOtherCode(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.createConfigMap("a")
		mgr := w.newManager(ctrl.Options{})
		b := forConfigMaps(mgr)
		b.Unwrap().Owns(&corev1.Secret{}).WithEventFilter(predicate.NewPredicateFuncs(func(o client.Object) bool {
			_, isMetadata := o.(*metav1.PartialObjectMetadata)
			return !isMetadata
		}))
		w.check(b.Complete(reconcile.Func(w.note)))
		w.start(mgr)
		w.expect("a")
		w.createSecret("child", ownerReference(a, true))
		w.expect("a")
	})
}

func TestSetup_refusesWhatCannotWork(t *testing.T) {
	inWorld(t, func(w *world) {
		r := reconcile.Func(w.note)
		newManager := func(o ctrl.Options) error {
			_, err := harkctrl.NewManager(w.server.Config(), o)
			return err
		}
		mgr := func() ctrl.Manager { return w.newManager(ctrl.Options{}) }
		uncached := w.newManager(ctrl.Options{Client: client.Options{Cache: &client.CacheOptions{DisableFor: []client.Object{&corev1.Secret{}}}}})
		indexed, onDemand := mgr(), mgr()
		index := func(m ctrl.Manager) error {
			return m.GetFieldIndexer().IndexField(w.Context(), &corev1.Secret{}, "field", func(client.Object) []string { return nil })
		}
		w.check(index(indexed))
		w.check(forConfigMaps(onDemand).ReadsOnDemand(&corev1.Secret{}).Complete(r))
		w.isStock = true
		stock := mgr()
		w.isStock = false

		for _, c := range []struct {
			want string
			err  error
		}{
			{"Options.NewCache", newManager(ctrl.Options{NewCache: harkcache.New})},
			{"Options.Client.HTTPClient", newManager(ctrl.Options{Client: client.Options{HTTPClient: http.DefaultClient}})},
			{"harkctrl.NewManager", forConfigMaps(stock).Reads(&corev1.Secret{}).Complete(r)},
			{"harkctrl.NewManager", forConfigMaps(nil).Complete(r)},
			{"NewQueue", forConfigMaps(mgr()).WithOptions(controller.Options{NewQueue: harkqueue.New}).Complete(r)},
			{"twice", forConfigMaps(mgr()).For(&corev1.Secret{}).Complete(r)},
			{"to name a kind", forConfigMaps(mgr()).Owns(nil).Complete(r)},
			{"together with For", harkctrl.NewControllerManagedBy(mgr()).Named("x").Reads(&corev1.Secret{}).Complete(r)},
			{"nothing would ever trigger", harkctrl.NewControllerManagedBy(mgr()).Named("x").Complete(r)},
			{"DisableFor", forConfigMaps(uncached).Reads(&corev1.Secret{}).Complete(r)},
			{"Client.Cache.Unstructured", forConfigMaps(mgr()).Reads(withKind(&unstructured.Unstructured{}, "Secret")).Complete(r)},
			{"OnlyMetadata", forConfigMaps(indexed).ReadsOnDemand(&corev1.Secret{}).Complete(r)},
			{"OnlyMetadata", forConfigMaps(onDemand).Watches(&corev1.Secret{}, &handler.EnqueueRequestForObject{}).Complete(r)},
			{"OnlyMetadata", index(onDemand)},
			{"cannot be removed", onDemand.GetCache().RemoveInformer(w.Context(), &corev1.ConfigMap{})},
		} {
			if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
				t.Errorf("got %v, want an error with %q", c.err, c.want)
			}
		}
	})
}
