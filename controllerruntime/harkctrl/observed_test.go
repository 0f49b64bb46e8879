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

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/observe/dash"
)

const pageOfA = "keys/configmap/default/a"

// shows lets a second pass, and fetches a JSON document from the dashboard's
// API. The document, without its quotes, must contain each text, and must not
// contain those that begin with "!".
func (w *world) shows(board *dash.Dashboard, path string, texts ...string) {
	w.Helper()
	w.pass(time.Second)

	response := httptest.NewRecorder()
	board.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://localhost/api/"+path, nil))
	document := strings.ReplaceAll(response.Body.String(), `"`, "")

	for _, text := range texts {
		if wanted, isForbidden := strings.CutPrefix(text, "!"); strings.Contains(document, wanted) == isForbidden {
			w.Errorf("%s does not meet %q:\n%s", path, text, document)
		}
	}
}

func TestManager_showsEachInformerAndWhatItLacks(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		must.Get(mgr.GetCache().GetInformer(w.Context(), &corev1.Secret{}))
		grant := w.server.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden})
		shop := &unstructured.Unstructured{
			Object: map[string]any{"apiVersion": "example.com/v1", "kind": "Shop"},
		}
		w.check(ctrl.NewControllerManagedBy(mgr).For(shop).Complete(reconcile.Func(w.note)))

		w.start(mgr)
		w.shows(board, "state", "code:forbidden,informer:secrets")

		grant()
		w.pass(90 * time.Second)
		w.shows(board, "state", "!forbidden", "code:missing,informer:shops.example.com")

		must.Get(mgr.GetCache().GetInformer(w.Context(), &corev1.Pod{}))
		w.check(mgr.GetCache().RemoveInformer(w.Context(), &corev1.Secret{}))
		w.shows(board, "informers", "id:pods", "!secrets")
	})
}

func TestManager_forgetsAnInformerThatWasRemovedBeforeTheStart(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		must.Get(mgr.GetCache().GetInformer(w.Context(), &corev1.Pod{}))
		must.Get(mgr.GetCache().GetInformer(w.Context(), &corev1.Secret{}))
		w.check(mgr.GetCache().RemoveInformer(w.Context(), &corev1.Secret{}))

		w.start(mgr)
		w.shows(board, "informers", "id:pods", "!secrets")
	})
}

func TestManager_showsAStandbyAndThenTheCountsOfItsControllers(t *testing.T) {
	name := fmt.Sprint("unwrapped", time.Now().UnixNano()) // the registry is global
	inWorld(t, func(w *world) {
		elected := ctrl.Options{
			LeaderElection:                true,
			LeaderElectionNamespace:       "default",
			LeaderElectionID:              "lease",
			LeaderElectionReleaseOnCancel: true,
		}
		stopLeader := w.start(w.newManager(elected))

		board := dash.New(dash.Options{})
		mgr := w.newManager(elected, board)
		w.check(ctrl.NewControllerManagedBy(mgr).
			Named(name).
			For(&corev1.ConfigMap{}).
			Complete(reconcile.Func(w.doAsNamed)))
		w.createConfigMap("a")
		w.createConfigMap("terminal")

		w.start(mgr)
		w.shows(board, "state", "not-elected")

		stopLeader()
		w.pass(10 * time.Second)
		w.shows(board, "state", "!not-elected", "code:unobserved", name+",runs:2,failures:1")
	})
}

// doAsNamed is a Reconciler whose outcome depends on the name of the object. It
// adds each call to world.seen, with its time.
func (w *world) doAsNamed(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
	w.seen.add("%s %v", r.Name, time.Since(w.began))
	switch r.Name {
	case "fail":
		return ctrl.Result{}, errors.New("no luck")
	case "terminal":
		return ctrl.Result{}, reconcile.TerminalError(errors.New("invalid"))
	case "panic":
		panic("out of range")
	case "later":
		return ctrl.Result{RequeueAfter: time.Minute}, nil
	case "hang":
		// The dashboard must show the stack of the reconcile, and not that of the
		// goroutines that it has started.
		for range 3 {
			go waitInBackground(ctx)
		}
		<-ctx.Done()
	}
	return ctrl.Result{}, nil
}

func waitInBackground(ctx context.Context) { <-ctx.Done() }

func TestWrapper_showsEachOutcomeAndChangesNone(t *testing.T) {
	for name, want := range map[string][]string{
		"a":        {"state:done", "!steps"},
		"fail":     {"state:retrying", "no luck", "type:other", "!next:"},
		"terminal": {"state:parked", "invalid"},
		"panic":    {"state:retrying", "out of range", "doAsNamed"},
		"later":    {"state:scheduled", "next:"},
		"hang":     {"stuck:true", "doAsNamed", "!waitInBackground"},
	} {
		likeStock(t, func(w *world) {
			board := dash.New(dash.Options{})
			mgr := w.newManager(ctrl.Options{}, board)
			if w.isStock {
				w.build(mgr, setup{}, w.doAsNamed)
			} else {
				w.buildWrapped(mgr, readsSecrets, w.doAsNamed)
			}
			w.start(mgr)

			w.createConfigMap(name)
			w.pass(6 * time.Minute)
			w.seen.add("%d panics", w.log.count("panic: out of range [recovered]"))
			if !w.isStock {
				w.shows(board, "keys/configmap/default/"+name, want...)
			}
		})
	}
}

func TestWrapper_showsWhatHasChanged(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{Actions: true})
		stripData := func(object any) (any, error) {
			object.(*corev1.ConfigMap).Data = nil
			return object, nil
		}
		mgr := w.newManager(ctrl.Options{Cache: cache.Options{
			ByObject: map[client.Object]cache.ByObject{&corev1.ConfigMap{}: {Transform: stripData}},
		}}, board)
		w.buildWrapped(mgr, readsSecrets, w.getsItsSecret(mgr),
			builder.WithPredicates(predicate.LabelChangedPredicate{}))
		w.start(mgr)

		a := w.createConfigMap("a")
		w.shows(board, pageOfA, "event:added", "missingObject:Secret default/a")
		w.shows(board, "state", "workers:1", "!name:configmap,runs")

		w.label(a, "color", "red")
		w.shows(board, pageOfA, "path:metadata.labels", "color: red")

		w.createSecret("a")
		w.shows(board, pageOfA, "read:true", "!missingObject")

		// The predicate drops this change, so no reconcile sees it until the
		// requeue.
		w.check(w.server.Change(w.Context(), a, func() { a.Data = map[string]string{"stripped": "yes"} }))
		w.shows(board, pageOfA, "state:done", "changed:true", "!stripped: ")

		requeue := httptest.NewRequest(http.MethodPost, "http://localhost/api/requeue",
			strings.NewReader(`{"keys":["configmap/default/a"]}`))
		requeue.Header = http.Header{
			"Content-Type":  {"application/json"},
			"Authorization": {"Bearer " + board.Token()},
		}
		board.ServeHTTP(httptest.NewRecorder(), requeue)
		w.shows(board, pageOfA, "state:done", "!changed:true")
	})
}

// Each reconcile writes a timestamp. Without a filter, that write triggers the
// next reconcile, which is a loop. With one, only RequeueAfter does.
func TestWrapper_showsALoopOfManyObjectsButNoPolling(t *testing.T) {
	randtest.SkipIfShort(t)
	for filter, want := range map[predicate.Predicate][]string{
		&predicate.Funcs{}:                 {"code:changing", "more:99,field:data.seen", "attention:[]"},
		&predicate.LabelChangedPredicate{}: {"!code:changing"},
	} {
		inWorld(t, func(w *world) {
			board := dash.New(dash.Options{})
			var o ctrl.Options
			o.Controller.MaxConcurrentReconciles = 4
			mgr := w.newManager(o, board)
			w.buildWrapped(mgr, readsSecrets, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
				time.Sleep(time.Second / 2)
				stamped := &corev1.ConfigMap{
					ObjectMeta: named(r.Name),
					Data:       map[string]string{"seen": time.Now().String()},
				}
				return ctrl.Result{RequeueAfter: 15 * time.Second},
					mgr.GetClient().Patch(ctx, stamped, client.Merge)
			}, builder.WithPredicates(filter))
			w.start(mgr)

			for i := range 100 {
				w.createConfigMap(fmt.Sprint("app-", i))
			}
			w.pass(170 * time.Second)
			w.shows(board, "state", want...)
		})
	}
}

func TestWrapper_showsNoKeyWhoseDeletionAPredicateDrops(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		w.buildWrapped(mgr, readsSecrets, w.doAsNamed, builder.WithPredicates(predicate.Funcs{
			DeleteFunc: func(event.DeleteEvent) bool { return false },
		}))
		parked := w.createConfigMap("terminal")
		w.start(mgr)
		w.shows(board, "keys", "total:1", "type:initial")

		w.check(w.server.Delete(w.Context(), parked))
		w.shows(board, "keys", "total:0")
	})
}

func TestWrapper_hidesSecretsFromObservers(t *testing.T) {
	for name, use := range map[string]func(context.Context, ctrl.Manager) error{
		"get": func(ctx context.Context, m ctrl.Manager) error {
			return m.GetClient().Get(ctx, keyOf("a"), &corev1.Secret{})
		},
		"list": func(ctx context.Context, m ctrl.Manager) error {
			return m.GetClient().List(ctx, &corev1.SecretList{})
		},
		"uncached get": func(ctx context.Context, m ctrl.Manager) error {
			return m.GetAPIReader().Get(ctx, keyOf("a"), &corev1.Secret{})
		},
		"uncached list": func(ctx context.Context, m ctrl.Manager) error {
			return m.GetAPIReader().List(ctx, &corev1.SecretList{})
		},
		"refused write": func(ctx context.Context, m ctrl.Manager) error {
			return client.IgnoreAlreadyExists(m.GetClient().Create(ctx, &corev1.Secret{
				ObjectMeta: named("a"),
				StringData: map[string]string{"p": "swordfish"},
			}))
		},
	} {
		for _, o := range []harkctrl.WrapOptions{{For: &corev1.ConfigMap{}}, demandsSecrets} {
			inWorld(t, func(w *world) {
				board := dash.New(dash.Options{})
				mgr := w.newManager(ctrl.Options{}, board)
				w.buildWrapped(mgr, o, func(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
					if err := use(ctx, mgr); err != nil {
						return ctrl.Result{}, err
					}
					return ctrl.Result{}, errors.New(name + " has found swordfish")
				})

				w.createConfigMap("a")
				w.createSecret("a")
				w.start(mgr)
				w.shows(board, pageOfA, name+" has found", "!swordfish")
			})
		}
	}
}

func TestWrapper_hidesTheOldValueOfAChangedSecret(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		w.buildWrapped(mgr, readsSecrets, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			must.Get(w.getsItsSecret(mgr)(ctx, r))
			return ctrl.Result{}, reconcile.TerminalError(errors.New("swordfish is refused"))
		})
		w.createConfigMap("a")
		secret := w.createSecret("a")
		w.start(mgr)

		w.check(w.server.Change(w.Context(), secret, func() { secret.Data["password"] = []byte("another") }))
		// The last text is "swordfish" in base64.
		w.shows(board, pageOfA, "path:data.password", "is refused", "!swordfish", "!c3dvcmRmaXNo")
	})
}
