package harkctrl_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	goruntime "runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
)

func TestCache_failsAsTheStockCacheDoes(t *testing.T) {
	likeStock(t, func(w *world) {
		mgr := w.newManager(ctrl.Options{Cache: cache.Options{ReaderFailOnMissingInformer: true}})
		c := mgr.GetCache()
		get := func(object client.Object) { w.seen.add("%T", c.Get(w.Context(), keyOf("a"), object)) }
		must.Get(c.GetInformerForKind(w.Context(), schema.GroupVersionKind{Version: "v1", Kind: "Secret"}))

		// The reads come before the start, for a kind without an informer, and for
		// a missing object.
		get(&corev1.Secret{})
		w.start(mgr)
		get(&corev1.ConfigMap{})
		w.seen.add("%v", c.Get(w.Context(), keyOf("a"), &corev1.Secret{}))

		for range 2 {
			err := c.IndexField(w.Context(), &corev1.Secret{}, "field",
				func(client.Object) []string { return nil })
			w.seen.add("%t", err != nil && strings.Contains(err.Error(), "indexer conflict"))
		}
	})
}

// startWithSecrets starts a manager that has an informer for Secrets.
func (w *world) startWithSecrets(o cache.Options) (ctrl.Manager, cache.Informer) {
	mgr := w.newManager(ctrl.Options{Cache: o})
	informer := must.Get(mgr.GetCache().GetInformer(w.Context(), &corev1.Secret{}))
	w.start(mgr)
	return mgr, informer
}

// expectSecrets lists the cached Secrets. want has "name=value" for each, where
// the value is its label v.
func (w *world) expectSecrets(mgr ctrl.Manager, want string, options ...client.ListOption) {
	w.Helper()
	var list corev1.SecretList
	w.check(mgr.GetClient().List(w.Context(), &list, options...))

	var words []string
	for _, s := range list.Items {
		words = append(words, s.Name+"="+s.Labels["v"])
	}
	if got := joinSorted(words); got != want {
		w.Errorf("listed %q, want %q", got, want)
	}
}

func countStaleInformers() (n float64) {
	for _, family := range must.Get(ctrlmetrics.Registry.Gather()) {
		for _, series := range family.GetMetric() {
			if family.GetName() == "hark_informer_stale" {
				n += series.GetGauge().GetValue()
			}
		}
	}
	return n
}

// A relist of 150,000 pods can take a minute, although nothing is broken.
func TestCache_doesNotCallASlowRelistAFailure(t *testing.T) {
	onBoth(t, func(w *world) {
		secret := w.createSecret("a")
		mgr, _ := w.startWithSecrets(cache.Options{})
		w.pass(time.Minute)

		w.server.Inject(harktest.Fault{Resource: "secrets", Delay: 50 * time.Second})
		w.server.CloseWatches()
		w.label(secret, "v", "missed")
		w.label(secret, "v", "new")
		w.server.Compact()
		w.pass(3 * time.Minute)

		w.expectSecrets(mgr, "a=new")
		if !w.isStock && cacheLog.count("wait for the relist") != 1 {
			w.Errorf("the log has %q", cacheLog.take())
		}
	})
}

// The 404 stands for a CRD that was removed, or no longer serves the version.
// The cache must recover without permission to watch CRDs.
func TestCache_givesTheLastStateWhileItsWatchFailsAndRecoversInAMinute(t *testing.T) {
	for _, code := range []int{
		http.StatusForbidden,
		http.StatusNotFound,
		http.StatusTooManyRequests,
		http.StatusInternalServerError,
	} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			onBoth(t, func(w *world) {
				secret := w.createSecret("a")
				mgr, _ := w.startWithSecrets(cache.Options{})

				w.server.Inject(harktest.Fault{
					Resource: "customresourcedefinitions", Code: http.StatusForbidden,
				})
				repair := w.server.Inject(harktest.Fault{Resource: "secrets", Code: code})
				w.server.CloseWatches()
				w.pass(15 * time.Minute)
				w.label(secret, "v", "new")
				w.expectSecrets(mgr, "a=")

				line := "The cache is stale"
				if code == http.StatusNotFound {
					line = "Failed to watch"
				}
				isReported := countStaleInformers() == 1 && cacheLog.count(line) > 0
				if !w.isStock && !isReported {
					w.Errorf("the metric has %v stale informers, and the log %q",
						countStaleInformers(), cacheLog.take())
				}

				repair()
				w.pass(time.Minute)
				w.expectSecrets(mgr, "a=new")

				w.pass(time.Minute)
				if countStaleInformers() > 0 {
					w.Error("the metric stays stale")
				}
			})
		})
	}
}

// A manager stops its cache before its webhooks, which may still read from it.
func TestCache_givesTheLastStateAfterItsStop(t *testing.T) {
	onBoth(t, func(w *world) {
		w.createSecret("a")
		mgr := w.newManager(ctrl.Options{})
		stop := w.start(mgr)
		w.expectSecrets(mgr, "a=")

		stop()
		w.expectSecrets(mgr, "a=")
		w.check(mgr.GetClient().Get(w.Context(), keyOf("a"), &corev1.Secret{}))
	})
}

func TestCache_isSyncedOnlyWithAllNamespaces(t *testing.T) {
	for _, code := range []int{http.StatusForbidden, http.StatusTooManyRequests} {
		onBoth(t, func(w *world) {
			w.createSecret("a")
			repair := w.server.Inject(harktest.Fault{Resource: "secrets", Namespace: "default", Code: code})
			_, informer := w.startWithSecrets(cache.Options{
				DefaultNamespaces: namespaces{"default": {}, "kube-system": {}},
			})
			release := make(chan struct{})
			added := must.Get(informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
				AddFunc: func(any) { <-release },
			}))
			expectSynced := func(want string) {
				w.pass(5 * time.Minute)
				w.seen.add("informer %t, handler %t", informer.HasSynced(), added.HasSynced())
				w.expect(want)
			}

			expectSynced("informer false, handler false")

			repair()
			expectSynced("informer true, handler false")

			close(release)
			expectSynced("informer true, handler true")
			<-added.HasSyncedChecker().Done()
		})
	}
}

func TestCache_callsTransformsAndIndexesOneAtATimeAndOutsideOfTheCaller(t *testing.T) {
	onBoth(t, func(w *world) {
		w.readsOwnWrites = true
		var calls, transforming, indexing atomic.Int32
		call := func(running *atomic.Int32) {
			calls.Add(1)
			if running.Add(1) > 1 {
				w.Error("two calls at once")
			}
			goruntime.Gosched()
			running.Add(-1)
			if bytes.Contains(debug.Stack(), []byte("pkg/client.")) {
				w.Error("a call inside of a read or write")
			}
		}

		mgr, _ := w.startWithSecrets(cache.Options{DefaultTransform: func(o any) (any, error) {
			call(&transforming)
			return o, nil
		}})
		w.check(mgr.GetCache().IndexField(w.Context(), &corev1.Secret{}, "field", func(client.Object) []string {
			call(&indexing)
			return nil
		}))

		var users sync.WaitGroup
		for n := range 20 {
			users.Go(func() {
				utilruntime.Must(mgr.GetClient().Create(w.Context(),
					&corev1.Secret{ObjectMeta: named(fmt.Sprint(n))}))
				utilruntime.Must(mgr.GetClient().List(w.Context(), &corev1.SecretList{}))
			})
		}
		users.Wait()
		w.pass(time.Second)

		if n := calls.Load(); n < 2*20 || n > 4*20 {
			w.Errorf("%d calls; want two for each event, and at most two for each response", n)
		}
	})
}

func TestCache_letsAWriterHoldTheLockOfACallback(t *testing.T) {
	onBoth(t, func(w *world) {
		w.readsOwnWrites = true
		unlocked := make(chan struct{})
		mgr, _ := w.startWithSecrets(cache.Options{})
		w.check(mgr.GetCache().IndexField(w.Context(), &corev1.Secret{}, "field", func(client.Object) []string {
			<-unlocked
			return nil
		}))
		w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Second})

		// The index function blocks as if the writer held its lock. Both the write
		// and the read must return, although the read cannot show the write.
		w.check(mgr.GetClient().Create(w.Context(), &corev1.Secret{ObjectMeta: named("a")}))
		w.expectSecrets(mgr, "")

		close(unlocked)
		w.pass(time.Minute)
		w.expectSecrets(mgr, "a=")
	})
}

func TestCache_honoursDeadlinesAndThenGivesUpOnABlockedCallback(t *testing.T) {
	inWorld(t, func(w *world) {
		w.readsOwnWrites = true
		unlocked := make(chan struct{})
		defer close(unlocked)
		mgr, _ := w.startWithSecrets(cache.Options{DefaultTransform: func(o any) (any, error) {
			<-unlocked
			return o, nil
		}})
		list := func(namespace string) error {
			ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second)
			defer cancel()
			return mgr.GetClient().List(ctx, &corev1.SecretList{}, client.InNamespace(namespace))
		}
		w.check(mgr.GetClient().Create(w.Context(), &corev1.Secret{ObjectMeta: named("a")}))

		// A list of another namespace does not wait for the write. The others add
		// up their waits, so the third reaches the five seconds after which the
		// informer gives up.
		got := []error{list("other"), list("default"), list("default"), list("default"), list("default")}
		want := []error{nil, context.DeadlineExceeded, context.DeadlineExceeded, nil, nil}
		if !slices.Equal(got, want) || cacheLog.count("read-your-writes has ended") != 1 {
			w.Errorf("got %v and the log %q; want %v and one error", got, cacheLog.take(), want)
		}
	})
}

// The reader releases the lock after each read, so no single call blocks for long.
func TestCache_givesUpOnABlockedCallbackDespiteShortDeadlines(t *testing.T) {
	inWorld(t, func(w *world) {
		w.readsOwnWrites = true
		lock := make(chan struct{}, 1)
		mgr, _ := w.startWithSecrets(cache.Options{DefaultTransform: func(o any) (any, error) {
			lock <- struct{}{}
			<-lock
			return o, nil
		}})

		const timeout = 80 * time.Millisecond
		var lost time.Duration
		for n := range 80 {
			lock <- struct{}{}
			secret := &corev1.Secret{ObjectMeta: named(fmt.Sprint("s", n))}
			w.check(mgr.GetClient().Create(w.Context(), secret))

			ctx, cancel := context.WithTimeout(w.Context(), timeout)
			if mgr.GetClient().List(ctx, &corev1.SecretList{}) != nil {
				lost += timeout
			}
			cancel()
			<-lock
			time.Sleep(time.Second)
		}

		if lost > 5*time.Second || cacheLog.count("read-your-writes has ended") != 1 {
			w.Errorf("reads failed for %v with the log %q; want 5s and one error", lost, cacheLog.take())
		}
	})
}

// In an informer's own goroutine, such a panic ends the process on both sides.
func TestIndexField_passesThePanicOfItsFunctionOn(t *testing.T) {
	onBoth(t, func(w *world) {
		w.createSecret("odd")
		mgr, _ := w.startWithSecrets(cache.Options{})

		defer func() {
			if value := recover(); value != "no value" {
				w.Errorf("the panic is %v", value)
			}
		}()
		_ = mgr.GetCache().IndexField(w.Context(), &corev1.Secret{}, "field",
			func(client.Object) []string { panic("no value") })
	})
}

// Hark sees where a wrapper of the config sends a request, so it never shows
// such a write. It cannot see where a proxy sends one, and then has to drop the
// write within the limit.
func TestCache_keepsNoWriteThatWentToAnotherCluster(t *testing.T) {
	for router, limit := range map[string]time.Duration{"wrapper": 0, "proxy": 15 * time.Minute} {
		t.Run(router, func(t *testing.T) {
			onBoth(t, func(w *world) {
				w.readsOwnWrites = true
				other := harktest.StartWith(w.T, harktest.Options{InMemory: true, StartVersion: 1e6})
				here := must.Get(rest.TransportFor(w.config))
				there := must.Get(rest.TransportFor(other.Config()))

				// The transport plays the proxy, which sends all writes to the other
				// cluster.
				w.config = &rest.Config{
					Host: w.config.Host,
					Transport: flaky.Intercept(
						func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
							if r.Method != http.MethodGet {
								next = there
							}
							return next.RoundTrip(r)
						},
					)(here),
				}
				w.config.Wrap(flaky.Intercept(
					func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
						if r.Method != http.MethodGet && router == "wrapper" {
							r = r.Clone(r.Context())
							r.URL.Host = "other.example.com"
						}
						return next.RoundTrip(r)
					},
				))

				w.label(w.createSecret("a"), "v", "local")
				mgr, _ := w.startWithSecrets(cache.Options{})

				w.check(mgr.GetClient().Create(w.Context(), &corev1.Secret{ObjectMeta: named("a")}))
				w.check(mgr.GetClient().Create(w.Context(), &corev1.Secret{ObjectMeta: named("phantom")}))
				w.pass(limit)
				w.expectSecrets(mgr, "a=local")
			})
		})
	}
}

func TestCache_neitherWaitsNorAsksAfterAWriteWithAnUnknownResult(t *testing.T) {
	onBoth(t, func(w *world) {
		w.readsOwnWrites = true
		w.createSecret("a")
		mgr, _ := w.startWithSecrets(cache.Options{})
		w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: 30 * time.Second})
		w.server.Inject(harktest.Fault{Verb: "create", Code: http.StatusInternalServerError})
		w.server.ForgetRequests()

		// No response has the new state of a Secret: the creation fails, the patch
		// returns only metadata, and the deletion is of a whole collection.
		began := time.Now()
		c := mgr.GetClient()
		_ = c.Create(w.Context(), &corev1.Secret{
			Namespace: "default", GenerateName: "s-",
		})
		patch := client.RawPatch(types.MergePatchType,
			[]byte(`{"metadata": {"finalizers": ["example.com/held"]}}`))
		w.check(c.Patch(w.Context(),
			withKind(&metav1.PartialObjectMetadata{ObjectMeta: named("a")}, "Secret"), patch))
		w.check(c.DeleteAllOf(w.Context(), &corev1.Secret{}, client.InNamespace("default")))
		w.expectSecrets(mgr, "a=")
		took := time.Since(began)

		w.pass(time.Minute)
		w.seen.add("%v, %d requests", took, len(w.server.Requests()))
		w.expect("0s, 3 requests")
	})
}

func TestCache_startsWithOneListAndLogsNothingForAQuietKind(t *testing.T) {
	onBoth(t, func(w *world) {
		w.withoutStreamingLists()
		for n := range 600 { // more than a page
			w.check(w.server.Preload(&corev1.Secret{ObjectMeta: named(fmt.Sprint(n))}))
		}
		w.server.Inject(harktest.Fault{Resource: "secrets", Verb: "watch", NoBookmarks: true})

		w.startWithSecrets(cache.Options{})
		w.seen.add("%d list", w.requests("list", "secrets"))
		w.expect("1 list")

		w.pass(time.Hour)
		if lines := cacheLog.take(); len(lines) > 0 {
			w.Errorf("logged %q", lines)
		}
	})
}

// Programs compare that version with those of their writes, to learn whether the watch has caught up.
func TestGetInformer_givesASharedIndexInformerWithTheVersionOfItsWatch(t *testing.T) {
	onBoth(t, func(w *world) {
		mgr, informer := w.startWithSecrets(cache.Options{})
		store := informer.(toolscache.SharedIndexInformer).GetStore()
		w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: 3 * time.Second})

		secret := &corev1.Secret{ObjectMeta: named("a")}
		w.check(mgr.GetClient().Create(w.Context(), secret))

		// The event arrives between the two checks.
		for _, want := range []bool{false, true} {
			w.pass(2 * time.Second)
			if got := store.LastStoreSyncResourceVersion(); (got == secret.ResourceVersion) != want {
				w.Errorf("after %v the store has %s, and the write %s",
					time.Since(w.began), got, secret.ResourceVersion)
			}
		}
	})
}

func TestIndexField_takesATypeThatEmbedsUnstructured(t *testing.T) {
	type embedding struct{ unstructured.Unstructured }
	likeStock(t, func(w *world) {
		w.withoutStreamingLists() // client-go drops the events for such a type
		w.createSecret("a")
		mgr := w.newManager(ctrl.Options{})
		w.check(mgr.GetCache().IndexField(w.Context(), withKind(&embedding{}, "Secret"), "name",
			func(o client.Object) []string { return []string{o.GetName()} }))
		w.start(mgr)

		list := withKind(&unstructured.UnstructuredList{}, "SecretList")
		w.check(mgr.GetCache().List(w.Context(), list, client.MatchingFields{"name": "a"}))
		w.seen.add("%s", list.Items[0].GetName())
	})
}
