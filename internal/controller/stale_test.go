package controller_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/rig"
)

// breakWatches ends all watches. Until mend is called, new watches and lists
// that match the fault fail with it.
func breakWatches(w rig.Rig, f harktest.Fault) (mend func()) {
	f.Verb = "watch"
	liftWatches := w.Inject(f)
	f.Verb = "list"
	liftLists := w.Inject(f)
	w.CloseWatches()
	return func() {
		liftWatches()
		liftLists()
	}
}

func TestStaleCache_neverSaysNotFoundAndLetsItsKeysWait(t *testing.T) {
	inSet := func() informer.Namespaces {
		set := informer.NewNamespaceSet()
		rig.Must(t, set.Set("default"))
		return set.Namespaces()
	}
	for name, namespaces := range map[string]func() informer.Namespaces{
		"all namespaces": func() informer.Namespaces { return informer.Namespaces{} },
		"named ones":     func() informer.Namespaces { return informer.NamedNamespaces("default") },
		"a set":          inSet,
	} {
		for _, code := range []int{401, 403, 404, 429, 500} {
			t.Run(fmt.Sprint(name, ", ", code), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := rig.New(t)
					var s rig.Starts
					var seen rig.Lines
					manager := w.ManagerWith(hark.ManagerOptions{Namespaces: namespaces(), Logger: s.Logger()})
					c := hark.New(manager, rig.ReadingSecret(&seen))
					rig.Start(t, c)
					rig.Settle(time.Minute)

					// A cache becomes stale when its watch has failed for 40 s.
					mend := breakWatches(w, harktest.Fault{Resource: "secrets", Code: code})
					rig.Settle(45 * time.Second)
					rig.Must(t, w.Create(t.Context(), rig.Secret("default", "a", "")))
					rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
					rig.Settle(time.Minute)
					seen.Want(t, "")

					if _, err := hark.List[corev1.Secret](
						t.Context(), c.Cache(), hark.InNamespace("default"),
					); !errors.Is(err, hark.ErrNotSynced) {
						t.Errorf("List returned %v; want ErrNotSynced", err)
					}
					status := opaque.Unwrap(c).Status()
					if !strings.Contains(status.Waiting, "secrets") ||
						rig.Readyz(manager) != http.StatusServiceUnavailable {
						t.Errorf("the status says %q, and /readyz %d", status.Waiting, rig.Readyz(manager))
					}

					mend()
					rig.Settle(40 * time.Second) // the longest pause of a watch
					seen.DropRepeats()
					seen.Want(t, "default/a found true")
					if len(s.Logged("ERROR")) > 0 ||
						opaque.Unwrap(c).Status().Counts.Failures > 0 ||
						rig.Readyz(manager) != http.StatusOK {
						t.Errorf("counts %+v, /readyz %d, log %q; want no failure",
							opaque.Unwrap(c).Status().Counts, rig.Readyz(manager), s.Logged(""))
					}
				})
			})
		}
	}
}

func TestStaleCache_ofOneNamespaceStopsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var s rig.Starts
		var seen rig.Lines
		manager := rig.LoggingManager(w, s.Logger(), "default", "kube-system")
		c := hark.New(manager, rig.ReadingSecret(&seen))
		rig.Start(t, c)
		rig.Settle(time.Minute)

		breakWatches(w, harktest.Fault{Resource: "secrets", Namespace: "kube-system", Code: 403})
		rig.Settle(time.Minute)

		rig.CreateMany(t, w, "default", "m", 1)
		rig.CreateMany(t, w, "kube-system", "m", 1)
		rig.Settle(time.Second)
		seen.Want(t, "default/m0 found false")
		if rig.Readyz(manager) != http.StatusOK || len(s.Logged("cache is stale")) != 1 {
			t.Errorf("/readyz says %d, and the log %q; want 200, and one line",
				rig.Readyz(manager), s.Logged(""))
		}
	})
}

func TestStaleCache_ofTheOwnKindKeepsItsKeysFromRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var calls atomic.Int32
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.Counting(&calls)})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		mend := breakWatches(w, harktest.Fault{Code: 503})
		rig.Settle(time.Minute)
		rig.Must(t, c.Enqueue(rig.KeyA, 0))
		rig.Settle(time.Minute)
		during := calls.Load()

		mend()
		rig.Settle(45 * time.Second)
		if during != 1 || calls.Load() != 2 {
			t.Errorf("%d reconciles during the failure, and %d after it; want 1 and 2", during, calls.Load())
		}
	})
}

func TestStaleCache_isNotOneThatFollowsByLists(t *testing.T) {
	for _, fault := range []harktest.Fault{
		{Code: 401}, {Code: 403}, {Code: 404}, {Code: 429, RetryAfter: time.Second}, {Code: 500},
	} {
		t.Run(fmt.Sprint(fault.Code), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
				rig.Start(t, c)
				rig.Settle(time.Minute)

				fault.Verb = "watch"
				w.Inject(fault)
				w.CloseWatches()

				// The cache must stay readable throughout, also when the lists become
				// slow, and then when an object keeps changing.
				for i := range 600 {
					rig.Settle(time.Second)
					rig.Must(t, rig.ErrorOf(hark.List[corev1.ConfigMap](t.Context(), c.Cache())))
					if i == 200 {
						w.Inject(harktest.Fault{Verb: "list", Delay: 10 * time.Second})
					}
					if i > 300 {
						rig.Must(t, w.Put(rig.ConfigMap("a", "n", fmt.Sprint(i))))
					}
				}
			})
		})
	}
}

// newRigWithoutEtcd returns a rig that can list only from the server's cache, which may be old.
func newRigWithoutEtcd(t *testing.T) rig.Rig {
	return rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if strings.HasSuffix(r.URL.Path, "/configmaps") && r.URL.Query().Get("resourceVersion") == "" {
			return &http.Response{StatusCode: http.StatusGatewayTimeout, Body: http.NoBody, Request: r}, nil
		}
		return next.RoundTrip(r)
	})
}

func TestController_neverStartsFromAListThatMayBeOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := hark.New(newRigWithoutEtcd(t).Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		if err := c.Run(ctx); err == nil || chans.IsClosed(c.Synced()) {
			t.Errorf("Run returned %v; want that it has not started", err)
		}
	})
}

func TestRestore_hidesNoObjectThatTheProcessHadDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		m := rig.ConfigMap("a", "v", "backup")
		rig.Must(t, w.Create(t.Context(), m))

		var last atomic.Value
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				last.Store(describe(k, m))
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Minute)

		rig.Must(t, w.Clientset().CoreV1().ConfigMaps("default").
			Delete(t.Context(), "a", metav1.DeleteOptions{}))
		rig.Settle(time.Minute)

		mend := breakWatches(w, harktest.Fault{Code: 503})
		rig.Settle(time.Second)
		rig.Must(t, w.Put(m)) // with its old UID
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "later", "")))
		w.Compact()
		mend()
		rig.Settle(30 * time.Second)
		if last.Load() != "a present backup" {
			t.Errorf("the last reconcile got %q; want the restored object", last.Load())
		}
	})
}

// The watch of Secrets hangs at a version that the restored server does not have yet.
func TestRestore_thatOneInformerFindsMakesTheOthersList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		// These writes raise the resourceVersion above that of the restored server.
		for i := range 50 {
			rig.Must(t, w.Put(rig.ConfigMap("a", "n", fmt.Sprint(i))))
		}
		phantom := rig.Secret("default", "phantom", "")
		rig.Must(t, w.Create(t.Context(), phantom))

		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{hark.Owns[corev1.Secret]()},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		w.Inject(harktest.Fault{Verb: "watch", Resource: "secrets", Silent: true, Times: 1})
		w.CloseWatches()
		rig.Settle(time.Second)

		rig.Must(t, w.Drop(phantom))
		w.Inject(harktest.Fault{Verb: "watch", Resource: "secrets", Silent: true, Times: 1})
		w.Inject(harktest.Fault{Verb: "watch", Resource: "configmaps", Code: 410, Times: 1})
		w.Restart(harktest.RestartOptions{Renumber: true, StartVersion: 1})
		rig.Settle(30 * time.Second)
		if secrets := rig.List[corev1.Secret](t, c.Cache()); len(secrets) > 0 {
			t.Errorf("the cache still has %s", secrets[0].Name)
		}
	})
}

// The versions of the restored server pass the old ones soon after the informer has connected again.
func TestRestore_isFoundWhenTheServerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		// These writes raise the resourceVersion above that of the restored server.
		for i := range 50 {
			rig.Must(t, w.Put(rig.ConfigMap("phantom", "n", fmt.Sprint(i))))
		}

		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		up := w.GoDown()
		rig.Settle(5 * time.Second)
		rig.Must(t, w.Drop(rig.ConfigMap("phantom")))
		w.Restart(harktest.RestartOptions{Renumber: true, StartVersion: 1})
		rig.Must(t, up())
		rig.Settle(10 * time.Second)

		for i := range 100 {
			rig.Must(t, w.Put(rig.Secret("default", "other", fmt.Sprint(i))))
		}
		rig.Settle(10 * time.Minute)
		if maps := rig.List[corev1.ConfigMap](t, c.Cache()); len(maps) > 0 {
			t.Errorf("the cache still has %s", maps[0].Name)
		}
	})
}

func TestAllowStale_goesOnWithAnOldCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRigWithoutEtcd(t)
		var seen rig.Lines
		manager := w.ManagerWith(hark.ManagerOptions{Cache: hark.CacheOptions{AllowStale: true}})
		c := hark.New(manager, rig.ReadingSecret(&seen))
		rig.Start(t, c)
		rig.Settle(time.Minute)

		breakWatches(w, harktest.Fault{Resource: "secrets", Code: 403})
		rig.Settle(time.Minute)

		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Second)
		seen.Want(t, "default/a found false")
		if rig.Readyz(manager) != http.StatusOK || !opaque.Unwrap(c).Status().Informers[1].Reflector.Stale {
			t.Errorf("/readyz says %d, and the status %+v; want 200, and a stale cache",
				rig.Readyz(manager), opaque.Unwrap(c).Status().Informers[1].Reflector)
		}
	})
}
