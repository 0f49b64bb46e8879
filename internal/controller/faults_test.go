package controller_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// These tests check that a small fault stays small: it delays only the keys that need what has failed.

func listPods(ctx context.Context, c *hark.Cache) error {
	return errorOf(hark.List[corev1.Pod](ctx, c))
}

type keyFunc func(context.Context, *hark.Cache, hark.Key) error

// calling returns the options of a controller that adds the names of its successful reconciles to done.
func calling(done *lines, f keyFunc, watches ...hark.Watch) hark.Options[corev1.ConfigMap] {
	return hark.Options[corev1.ConfigMap]{Watches: watches,
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			err := f(ctx, c, k)
			if err == nil {
				done.add(k.Name)
			}
			return hark.Result{}, err
		}}
}

func startCalling(t *testing.T, w rig.Rig, f keyFunc, watches ...hark.Watch) (done *lines) {
	done = new(lines)
	rig.Start(t, hark.New(w.Manager(), calling(done, f, watches...)))
	rig.Settle(time.Minute)
	return done
}

func TestList_waitsOnlyForThePendingWritesOfItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createPod(t, w, "default", "a")
		done := startCalling(t, w, func(ctx context.Context, c *hark.Cache, k hark.Key) error {
			if k.Name == "writer" {
				rig.Must(t, evict(ctx, w, "default", "a"))
			}
			return listPods(ctx, c)
		}, hark.Owns[corev1.Pod]())
		w.Inject(harktest.Fault{Verb: "watch", Resource: "pods", EventDelay: time.Hour})
		w.Inject(harktest.Fault{Verb: "list", Resource: "pods", Code: 429})
		for _, name := range []string{"writer", "other"} {
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap(name)))
			rig.Settle(time.Second)
		}
		done.want(t, "other")
	})
}

func TestPendingWrite_endsByTheWatchWhileListsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createPod(t, w, "default", "a")
		done := startCalling(t, w, func(ctx context.Context, c *hark.Cache, k hark.Key) error {
			return errorOf(hark.Get[corev1.Pod](ctx, c, k))
		}, hark.Owns[corev1.Pod]())
		w.Inject(harktest.Fault{Verb: "watch", Resource: "pods", EventDelay: time.Second})
		w.Inject(harktest.Fault{Verb: "list", Resource: "pods", Code: 429})
		rig.Must(t, evict(t.Context(), w, "default", "a"))
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Second - time.Millisecond)
		done.want(t, "")
		rig.Settle(time.Millisecond)
		done.want(t, "a")
	})
}

// The patch was never stored, so the watch has nothing to deliver.
func TestPendingWrite_endsIfNoEvidenceCanCome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: nothing})
		rig.Start(t, c)
		rig.Settle(time.Minute)
		w.Inject(harktest.Fault{Verb: "patch", Code: 504})
		w.Inject(harktest.Fault{Verb: "list", Code: 429, RetryAfter: 5 * time.Minute})
		_ = setData(t.Context(), w.Clientset().CoreV1(), "", "n", 1) // it fails
		rig.Settle(time.Minute)
		rig.Must(t, errorOf(hark.Get[corev1.ConfigMap](t.Context(), c.Cache(), keyA)))
	})
}

func TestPendingWrite_doesNotWaitForAWatchThatFails(t *testing.T) {
	for _, failsFirst := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			api := w.Clientset().AppsV1().Deployments("default")
			d := createDeployment(t, api)
			c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: nothing, Watches: []hark.Watch{hark.Owns[appsv1.Deployment]()}})
			rig.Start(t, c)
			rig.Settle(time.Minute)
			w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})
			w.Inject(harktest.Fault{Verb: "watch", Code: 403})
			if failsFirst {
				w.CloseWatches()
				rig.Settle(10 * time.Minute)
			}
			rig.Must(t, updateScale(t.Context(), api, d, 7))
			w.CloseWatches()
			start := time.Now()
			read, err := hark.Get[appsv1.Deployment](t.Context(), c.Cache(), keyA)
			if err != nil || *read.Spec.Replicas != 7 || time.Since(start) > 0 {
				t.Errorf("Get returned %v after %v; want the new scale at once", err, time.Since(start))
			}
		})
	}
}

func TestFailedWrite_causesNoListOfANamespace(t *testing.T) {
	for _, fault := range []harktest.Fault{{Code: 500, Message: "denied"}, {Code: 503}, {Code: 504}, {Refuse: true}} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: nothing}))
			rig.Settle(time.Minute)
			for _, fault.Verb = range []string{"create", "deletecollection"} {
				w.Inject(fault)
			}
			api := w.Clientset().CoreV1().ConfigMaps("default")
			_, _ = api.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "a-"}}, metav1.CreateOptions{})
			_ = api.DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{})
			rig.Settle(time.Minute)
			if lists := countRequests(w, isSmallList); lists > 0 {
				t.Errorf("code %d: %d lists", fault.Code, lists)
			}
		})
	}
}

// startWithWidgets installs the CRD, and runs a controller that owns its kind.
func startWithWidgets(t *testing.T, w rig.Rig) (getWidget func(name string) error) {
	rig.Must(t, w.Create(t.Context(), widgetDefinition("Namespaced")))
	rig.Must(t, w.Create(t.Context(), newWidget("a", int64(1))))
	c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: nothing, Watches: []hark.Watch{hark.Owns[widget]().OfKind(widgetGVK)}})
	rig.Start(t, c)
	rig.Settle(time.Minute)
	return func(name string) error {
		return errorOf(hark.Get[widget](t.Context(), c.Cache(), hark.Key{Namespace: "default", Name: name}))
	}
}

func TestRemovedKind_hasNoObjectsAndIsSeenAgainWithinTheBackoff(t *testing.T) {
	for _, code := range []int{403, 404} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			get := startWithWidgets(t, w)
			lift := w.Inject(harktest.Fault{Resource: "widgetry", Code: code})
			rig.Must(t, w.Delete(t.Context(), widgetDefinition("Namespaced")))
			rig.Settle(time.Hour)
			if err := get("a"); !apierrors.IsNotFound(err) {
				t.Errorf("code %d: Get returned %v; want not found", code, err)
			}
			lift()
			rig.Must(t, w.Create(t.Context(), widgetDefinition("Namespaced")))
			rig.Must(t, w.Create(t.Context(), newWidget("b", int64(1))))
			rig.Settle(longestBackoff)
			rig.Must(t, get("b"))
		})
	}
}

// longestBackoff is the longest pause of a watch that fails.
const longestBackoff = 37 * time.Second

func TestRemovedKind_showsNoObjectWhoseDeletionWasMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		get := startWithWidgets(t, w)
		lists := startCalling(t, w, func(ctx context.Context, c *hark.Cache, _ hark.Key) error {
			widgets, err := hark.List[widget](ctx, c)
			if len(widgets) > 0 {
				t.Error("the list has a deleted object")
			}
			return err
		}, hark.Owns[widget]().OfKind(widgetGVK))
		breakWatches(w, harktest.Fault{Resource: "widgetry", Code: 403})
		rig.Must(t, w.Delete(t.Context(), widgetDefinition("Namespaced")))
		rig.Settle(10 * time.Second) // a server that starts may lack the kind for a moment
		if missed, other := get("a"), get("b"); !errors.Is(missed, hark.ErrNotSynced) || !apierrors.IsNotFound(other) {
			t.Errorf("Get returned %v and %v; want ErrNotSynced and not found", missed, other)
		}
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(2 * longestBackoff)
		lists.want(t, "a")
		if err := get("a"); !apierrors.IsNotFound(err) {
			t.Errorf("Get returned %v; want not found", err)
		}
	})
}

func TestStaleCache_isOneWhoseVersionIsNoLongerServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		get := startWithWidgets(t, w)
		const withdraw = `[{"op":"copy","from":"/spec/versions/0","path":"/spec/versions/1"},
			{"op":"replace","path":"/spec/versions/1/name","value":"v2"},
			{"op":"replace","path":"/spec/versions/1/storage","value":false},
			{"op":"replace","path":"/spec/versions/0/served","value":false}]`
		rig.Must(t, w.Patch(t.Context(), widgetDefinition("Namespaced"), types.JSONPatchType, []byte(withdraw)))
		w.CloseWatches()
		rig.Settle(time.Minute)
		if err := get("b"); !errors.Is(err, hark.ErrNotSynced) {
			t.Errorf("Get returned %v; want ErrNotSynced", err)
		}
	})
}

// readSecretIfNamedSo is a reconcile in which only the key "reader" needs Secrets.
func readSecretIfNamedSo(ctx context.Context, c *hark.Cache, k hark.Key) error {
	if k.Name != "reader" {
		return nil
	}
	return errorOf(hark.List[corev1.Secret](ctx, c, hark.InNamespace(k.Namespace)))
}

var lastingFaults = []harktest.Fault{{Code: 403}, {Code: 404}, {Code: 429}, {Code: 500}, {Code: 503}, {Silent: true}}

func TestStart_doesNotWaitForAFailingKindThatIsOnlyRead(t *testing.T) {
	for _, fault := range lastingFaults {
		for _, watch := range []hark.Watch{hark.Reads[corev1.Secret](), hark.Owns[corev1.Secret]().Optional()} {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				rig.Must(t, w.Put(rig.ConfigMap("reader"), rig.ConfigMap("other")))
				fault.Resource = "secrets"
				lift := w.Inject(fault)
				done := startCalling(t, w, readSecretIfNamedSo, watch)
				done.want(t, "other")
				lift()
				rig.Settle(longestBackoff)
				if !slices.Contains(done.all, "reader") {
					t.Errorf("code %d: the reader has not run", fault.Code)
				}
			})
		}
	}
}

func TestFailover_stopsOnlyTheReadersOfAFailingKind(t *testing.T) {
	for _, fault := range lastingFaults {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			var done lines
			start := func() (stop func() error) {
				defer rig.Settle(time.Minute)
				return rig.Start(t, hark.New(electedManager(t, w, informer.Namespaces{}), calling(&done, readSecretIfNamedSo, hark.Owns[corev1.Secret]())))
			}
			stopLeader := start()
			start()
			fault.Resource = "secrets"
			lift := w.Inject(fault) // the open watches go on
			rig.Must(t, stopLeader())
			rig.Must(t, w.Put(rig.ConfigMap("reader"), rig.ConfigMap("other")))
			rig.Settle(6 * time.Second)
			done.want(t, "other")
			lift()
			rig.Settle(longestBackoff)
			done.want(t, "reader")
		})
	}
}

func TestChildEvent_runsAFailingOwnerAtOnceUntilItIsALoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		api := w.Clientset().CoreV1().Secrets("default")
		var runs atomic.Int32
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
			Queue: hark.QueueOptions{Pace: &hark.Pace{Burst: 50, Rest: time.Second}},
			Reconcile: func(ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
				err := errorOf(api.Create(ctx, childOf(m, fmt.Sprint("child-", runs.Add(1))), metav1.CreateOptions{}))
				return hark.Result{}, errors.Join(err, errors.New("not ready yet"))
			}}))
		rig.Settle(time.Millisecond)
		atOnce := runs.Load()
		rig.Settle(time.Minute)
		if later := runs.Load() - atOnce; atOnce != 51 || later > 80 {
			t.Errorf("%d reconciles at once, and %d in a minute; want 51, and then one a second beside the retries", atOnce, later)
		}
	})
}

// A mutating webhook undoes each patch of the finalizers, and sets an annotation.
func TestFinalizer_backsOffWhileItsPatchHasNoEffect(t *testing.T) {
	for _, isRemoval := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var patches atomic.Int32
			w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
				if r.Method == http.MethodPatch {
					time.Sleep(50 * time.Millisecond)
					body := fmt.Sprintf(`{"metadata":{"annotations":{"n":"%d"}}}`, patches.Add(1))
					r = r.Clone(r.Context())
					r.Body = io.NopCloser(strings.NewReader(body))
					r.ContentLength = int64(len(body))
				}
				return next.RoundTrip(r)
			})
			m := rig.ConfigMap("a")
			if isRemoval {
				m.Finalizers = []string{"example.com/x"}
			}
			rig.Must(t, w.Create(t.Context(), m))
			if isRemoval {
				rig.Must(t, w.Delete(t.Context(), m))
			}
			var s starts
			rig.Start(t, hark.New(loggingManager(w, s.logger()), hark.Options[corev1.ConfigMap]{
				Reconcile: nothing, Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/x", Cleanup: nothing}}))
			rig.Settle(time.Minute)
			if patches.Load() > 30 || len(s.logged("webhook")) == 0 {
				t.Errorf("%d patches in a minute, log %.200q; want a backoff, and a hint", patches.Load(), s.logged(""))
			}
		})
	}
}

func TestNotYet_hidesNoFailureBesideIt(t *testing.T) {
	failure := errors.New("the database is down")
	for name, c := range map[string]struct {
		wrap      func(error) error
		isFailure bool
	}{
		"wrapped":      {func(err error) error { return fmt.Errorf("list: %w", err) }, false},
		"twice":        {func(err error) error { return errors.Join(err, err) }, false},
		"two %w":       {func(err error) error { return fmt.Errorf("%w; %w", failure, err) }, true},
		"as text":      {func(err error) error { return fmt.Errorf("%w; %s", failure, err.Error()) }, true},
		"an aggregate": {func(err error) error { return utilerrors.NewAggregate([]error{err, failure}) }, true},
	} {
		for _, watch := range []hark.Watch{hark.Owns[corev1.Secret](), hark.Reads[corev1.Secret]().OnDemand()} {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				rig.Must(t, w.Create(t.Context(), secret("default", "a", "")))
				controller := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Watches: []hark.Watch{watch},
					Reconcile: func(ctx context.Context, cache *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
						if _, err := hark.Get[corev1.Secret](ctx, cache, k); err != nil {
							return hark.Result{}, c.wrap(err)
						}
						return hark.Result{RequeueAfter: 10 * time.Second}, nil
					}})
				rig.Start(t, controller)
				rig.Settle(time.Minute)
				breakWatches(w, harktest.Fault{Resource: "secrets", Code: 503})
				rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
				rig.Settle(time.Minute)
				if failures := opaque.Unwrap(controller).Status().Counts.Failures; (failures > 0) != c.isFailure {
					t.Errorf("%s: %d failures", name, failures)
				}
			})
		}
	}
}

// The events come from a watch of the metadata. The watch of whole Secrets is late, and reconciles nothing.
func TestReconcile_readsNoOlderStateThanItsEventInAnotherForm(t *testing.T) {
	readAnotherForm(t, "")
	readAnotherForm(t, "metadata.name=s")
}

func readAnotherForm(t *testing.T, fields string) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			isOfWholeSecrets := strings.HasSuffix(r.URL.Path, "/secrets") && !strings.Contains(r.Header.Get("Accept"), "as=")
			if err == nil && isOfWholeSecrets {
				flaky.OnRead(response, func(int) { _ = sleep.For(r.Context(), 2*time.Second) })
			}
			return response, err
		})
		toA := func(*hark.Cache, *metav1.PartialObjectMetadata) []hark.Key { return []hark.Key{keyA} }
		var seen lines
		startCalling(t, w, func(ctx context.Context, c *hark.Cache, _ hark.Key) error {
			secrets, err := hark.List[corev1.Secret](ctx, c)
			switch {
			case err != nil:
			case len(secrets) == 0:
				seen.add("none")
			default:
				seen.add(secrets[0].Labels["team"])
			}
			return err
		}, watches(toA).OfKind(corev1.SchemeGroupVersion.WithKind("Secret")).WithFieldSelector(fields), hark.Owns[corev1.Secret]().WithFieldSelector(fields))

		for _, team := range []string{"created", "changed"} {
			changed := secret("default", "s", team)
			changed.UID = "s" // a new UID would give two events
			rig.Must(t, w.Put(changed))
			rig.Settle(time.Minute)
			seen.want(t, team)
		}
		rig.Must(t, w.Delete(t.Context(), secret("default", "s", "")))
		rig.Settle(time.Minute)
		seen.want(t, "none")
		if lists := countRequests(w, isSmallList); lists > 0 {
			t.Errorf("%d lists", lists)
		}
	})
}

func TestScope_opensAPartWithoutAKindThatFails(t *testing.T) {
	for name, options := range map[string]func(*testing.T, rig.Rig) hark.ManagerOptions{
		"a namespace": func(*testing.T, rig.Rig) hark.ManagerOptions {
			return hark.ManagerOptions{Namespaces: informer.NamedNamespaces("default", "kube-system")}
		},
		"a shard": func(t *testing.T, w rig.Rig) hark.ManagerOptions {
			return hark.ManagerOptions{Replicas: dividingElector(t, w, 2)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var isMended atomic.Bool
				w := forbidding(rig.New(t), func(r *http.Request) bool {
					mayHaveDefault := !r.URL.Query().Has("fieldSelector") && !strings.Contains(r.URL.Path, "kube-system")
					return !isMended.Load() && mayHaveDefault && strings.HasSuffix(r.URL.Path, "/secrets")
				})
				rig.Must(t, w.Put(rig.ConfigMap("reader"), rig.ConfigMap("other")))
				var done lines
				rig.Start(t, hark.New(w.ManagerWith(options(t, w)), calling(&done, readSecretIfNamedSo, hark.Owns[corev1.Secret]())))
				rig.Settle(10 * time.Second)
				done.dropRepeats()
				done.want(t, "other")
				isMended.Store(true)
				rig.Settle(longestBackoff)
				if !slices.Contains(done.all, "reader") {
					t.Error("the reader has not run")
				}
			})
		})
	}
}

func TestStandby_staysReadableDuringAShortFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		startReplica(t, w, 1, "", idle)
		standby := startReplica(t, w, 1, "", idle)
		breakWatches(w, harktest.Fault{Resource: "secrets", Code: 500})
		rig.Settle(30 * time.Second)
		list[corev1.Secret](t, standby.Cache())
	})
}

// The late cache still has an earlier object of the name, which is no sign of the creation.
func TestPendingWrite_ofALostCreationIsNotEndedByItsPredecessor(t *testing.T) {
	for _, listsFail := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
				response, err := next.RoundTrip(r)
				if err != nil || r.Method != http.MethodPost {
					return response, err
				}
				return nil, errors.Join(errors.New("connection lost"), response.Body.Close())
			})
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
			c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: nothing})
			rig.Start(t, c)
			rig.Settle(time.Minute)
			w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Second})
			rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("a")))
			next := rig.ConfigMap("a", "v", "new")
			if listsFail {
				w.Inject(harktest.Fault{Verb: "list", Code: 429})
				next.Labels = map[string]string{"v": "new"}
			}
			_, _ = w.Clientset().CoreV1().ConfigMaps("default").Create(t.Context(), next, metav1.CreateOptions{}) // it fails
			if read, err := hark.Get[corev1.ConfigMap](t.Context(), c.Cache(), keyA); err != nil || read.Data["v"] != "new" {
				t.Errorf("lists fail: %v: Get returned %v, %v; want the new object", listsFail, read, err)
			}
		})
	}
}
