package controller_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/replicas"
)

// sharedOptions returns options with a Factory and an Elector.
func sharedOptions(t *testing.T, client *kube.Client) hark.ManagerOptions {
	elector, err := replicas.New(client, replicas.Options{Name: "x", Logger: quiet})
	must(t, err)
	f := informer.NewFactory(client, informer.Options{Logger: quiet})
	return hark.ManagerOptions{Replicas: elector, Logger: quiet, Cache: hark.CacheOptions{Factory: f}}
}

// usage is what a process holds at rest.
type usage struct{ goroutines, watches, heap int }

func measureUsage(watches *atomic.Int32) usage {
	settle(time.Minute)
	runtime.GC()
	runtime.GC() // the first one only ages the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	stacks := make([]byte, 4<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	return usage{strings.Count(string(stacks), "synctest bubble"), int(watches.Load()), int(m.HeapAlloc)}
}

// In the first half a controller stays. In the second half each round starts and stops the Elector too.
func TestRun_leavesNothingAfterAThousandControllers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true, RequestLimit: 1, History: 10})
		must(t, server.Create(t.Context(), configMap("a")))
		var watches, calls atomic.Int32
		config := server.Config()
		config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if r.URL.Query().Has("watch") {
				watches.Add(1)
				context.AfterFunc(r.Context(), func() { watches.Add(-1) })
			}
			return next.RoundTrip(r)
		}))
		client, err := kube.New(config, kube.Options{})
		must(t, err)
		t.Cleanup(client.CloseIdle)
		board, registry := dash.New(dash.Options{}), prometheus.NewRegistry()
		collector, err := metrics.New(registry, metrics.Options{})
		must(t, err)
		shared := sharedOptions(t, client)
		shared.Observers = []observe.Observer{board, collector}
		manager := hark.NewManager(client, shared)

		round := 0
		run := func(rounds int) usage {
			for range rounds {
				round++
				name := fmt.Sprint("guest", round)
				o := hark.Options[corev1.ConfigMap]{Name: name, Reconcile: counting(&calls), Watches: []hark.Watch{hark.Owns[corev1.Secret]().InNamespaces(name)}}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				must(t, hark.New(manager, o).Run(ctx))
				if hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: nothing, LabelSelector: "!!"}).Run(ctx) == nil {
					t.Fatal("Run accepts an invalid selector")
				}
				cancel()
				if int(calls.Load()) != round {
					t.Fatalf("%d reconciles in %d rounds", calls.Load(), round)
				}
			}
			return measureUsage(&watches)
		}
		check := func(before, after usage) {
			t.Helper()
			t.Logf("%+v, and then %+v", before, after)
			const maxGrowth = 200 << 10 // about 400 bytes for a round
			if after.goroutines > before.goroutines || after.watches != before.watches || after.heap > before.heap+maxGrowth {
				t.Error("the rounds have left something")
			}
		}

		stop := start(t, hark.New(manager, idle))
		check(run(20), run(480))
		must(t, stop())
		check(run(20), run(480))
		if n := watches.Load(); n != 0 {
			t.Errorf("%d watches are open", n)
		}
		families, err := registry.Gather()
		must(t, err)
		page := httptest.NewRecorder()
		board.ServeHTTP(page, httptest.NewRequest(http.MethodGet, "http://localhost/api/state", nil))
		if page.Code != http.StatusOK || strings.Contains(fmt.Sprint(families)+page.Body.String(), "guest") {
			t.Errorf("the observers show controllers that have ended: %d %s", page.Code, page.Body)
		}
	})
}

func TestRun_addsAControllerWithoutRightsAndTheOthersWorkOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var first, second atomic.Int32
		manager := hark.NewManager(w.client, sharedOptions(t, w.client))
		o := hark.Options[corev1.ConfigMap]{Reconcile: counting(&first)}
		hark.New(manager, o) // it never runs
		start(t, hark.New(manager, o))
		settle(time.Second)
		standby := startReplica(t, w, 1, "", idle)

		allow := w.Inject(harktest.Fault{Resource: "pods", Code: 403})
		o.Reconcile = counting(&second)
		o.Watches = []hark.Watch{hark.Owns[corev1.Pod]()}
		start(t, hark.New(manager, o))
		settle(time.Minute)
		must(t, w.Create(t.Context(), configMap("b")))
		settle(time.Second)
		if first.Load() != 2 || second.Load() != 0 {
			t.Errorf("%d and %d reconciles; want 2 and 0", first.Load(), second.Load())
		}
		allow()
		settle(time.Minute)
		if first.Load() != 2 || second.Load() != 2 {
			t.Errorf("%d and %d reconciles; want 2 each", first.Load(), second.Load())
		}
		standby.seen.want(t, "")
	})
}

// Another controller of the process has taken the Lease, so this one never sees it free.
func TestTerm_goesToAControllerThatCanOnlyList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var calls atomic.Int32
		shared := sharedOptions(t, w.client)
		manager := hark.NewManager(w.client, shared)
		o := idle
		start(t, hark.New(manager, o))
		w.Inject(harktest.Fault{Resource: "pods", Verb: "watch", Code: 403})
		_, err := informer.For[corev1.Pod](t.Context(), shared.Cache.Factory)
		must(t, err)
		startFunc(t, shared.Cache.Factory.Run)
		settle(time.Minute) // so the watch fails already when the controller starts
		o.Reconcile = counting(&calls)
		o.Watches = []hark.Watch{hark.Owns[corev1.Pod]()}
		start(t, hark.New(manager, o))
		settle(10 * time.Second)
		if calls.Load() != 1 {
			t.Errorf("%d reconciles; want 1", calls.Load())
		}
	})
}

func TestStuckReconcile_keepsTheLeaseAfterItsControllerHasLeft(t *testing.T) {
	for _, returns := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			must(t, w.Create(t.Context(), configMap("stuck")))
			shared := sharedOptions(t, w.client)
			manager := hark.NewManager(w.client, shared)
			o := idle
			stopLast := start(t, hark.New(manager, o))
			release := make(chan struct{})
			var s starts
			o.Reconcile = s.hangUntil(release)
			stopStuck := start(t, hark.New(manager, o))
			settle(time.Second)
			if err := stopStuck(); !errors.Is(err, hark.ErrUnfinished) {
				t.Errorf("Run returned %v", err)
			}
			if returns {
				close(release)
			} else {
				defer close(release)
			}
			settle(time.Minute)
			err := stopLast()
			released := shared.Replicas.Status().Leases[0].Holder == ""
			if released != returns || (err == nil) != returns {
				t.Errorf("the reconcile has returned: %t; the Lease is released: %t; Run returned %v", returns, released, err)
			}
		})
	}
}

func TestRun_letsOneControllerAtATimeUseAFinalizerOnAnObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a")))
		var s starts
		release := make(chan struct{})
		in := func(namespaces ...string) *hark.Controller[corev1.ConfigMap] {
			return hark.New(w.manager(namespaces...), hark.Options[corev1.ConfigMap]{
				Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/x", Cleanup: nothing}, Reconcile: s.hangUntil(release)})
		}
		synced := func(c *hark.Controller[corev1.ConfigMap]) bool {
			settle(time.Second)
			return c.Status().Synced
		}
		first, elsewhere := in("default"), in("other")
		stopFirst := start(t, first)
		start(t, elsewhere)
		if !synced(first) || !synced(elsewhere) {
			t.Error("controllers in different namespaces do not both run")
		}
		for _, c := range []*hark.Controller[corev1.ConfigMap]{in(), in("third", "default")} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if err := c.Run(ctx); err == nil || !strings.Contains(err.Error(), "example.com/x") {
				t.Errorf("Run returned %v", err)
			}
			cancel()
		}
		must(t, w.Create(t.Context(), configMap("stuck")))
		settle(time.Second)
		go func() { _ = stopFirst() }()
		settle(time.Second)
		successor := in("default")
		start(t, successor)
		if synced(successor) {
			t.Error("the successor runs while the first controller still reconciles")
		}
		close(release)
		if !synced(successor) {
			t.Error("the successor does not run")
		}
	})
}
