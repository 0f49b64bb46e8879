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
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/replicas"
)

// sharedOptions returns options with a Factory and an Elector.
func sharedOptions(t *testing.T, client *kube.Client) hark.ManagerOptions {
	elector, err := replicas.New(client, replicas.Options{
		Namespace: "default", Name: "x", Logger: rig.Quiet,
	})
	rig.Must(t, err)
	f := informer.NewFactory(client, informer.Options{Logger: rig.Quiet})
	return hark.ManagerOptions{Replicas: elector, Logger: rig.Quiet, Cache: hark.CacheOptions{Factory: f}}
}

// usage is what a process holds at rest.
type usage struct{ goroutines, watches, heap int }

func measureUsage(watches *atomic.Int32) usage {
	rig.Settle(time.Minute)
	heap := heaptest.Live()

	stacks := make([]byte, 4<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	return usage{strings.Count(string(stacks), "synctest bubble"), int(watches.Load()), heap}
}

// In the first half a controller stays. In the second half each round starts and stops the Elector too.
func TestRun_leavesNothingAfterAThousandControllers(t *testing.T) {
	randtest.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		// The server keeps few requests and changes, because it shares the measured
		// heap.
		server := harktest.StartWith(t, harktest.Options{InMemory: true, RequestLimit: 1, History: 10})
		rig.Must(t, server.Create(t.Context(), rig.ConfigMap("a")))

		var watches, calls atomic.Int32
		config := server.Config()
		flaky.Install(config, flaky.Intercept(func(
			next http.RoundTripper, r *http.Request,
		) (*http.Response, error) {
			if r.URL.Query().Has("watch") {
				watches.Add(1)
				context.AfterFunc(r.Context(), func() { watches.Add(-1) })
			}
			return next.RoundTrip(r)
		}))
		client := rig.Connect(t, config)

		board, registry := dash.New(dash.Options{}), prometheus.NewRegistry()
		collector, err := metrics.New(registry, metrics.Options{})
		rig.Must(t, err)
		shared := sharedOptions(t, client)
		shared.Observers = []observe.Observer{telemetry.Public(board), collector}
		manager := hark.NewManager(client, shared)

		round := 0
		run := func(rounds int) usage {
			for range rounds {
				round++
				name := fmt.Sprint("guest", round)
				o := hark.Options[corev1.ConfigMap]{
					Name:      name,
					Reconcile: rig.Counting(&calls),
					Watches:   []hark.Watch{hark.Owns[corev1.Secret]().InNamespaces(name)},
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				rig.Must(t, hark.New(manager, o).Run(ctx))
				if hark.New(manager, hark.Options[corev1.ConfigMap]{
					Reconcile:     rig.DoNothing,
					LabelSelector: "!!",
				}).Run(ctx) == nil {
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
			if after.goroutines > before.goroutines ||
				after.watches != before.watches ||
				after.heap > before.heap+maxGrowth {
				t.Error("the rounds have left something")
			}
		}

		stop := rig.Start(t, hark.New(manager, rig.Idle))
		check(run(20), run(480))

		rig.Must(t, stop())
		check(run(20), run(480))
		if n := watches.Load(); n != 0 {
			t.Errorf("%d watches are open", n)
		}

		families, err := registry.Gather()
		rig.Must(t, err)
		page := httptest.NewRecorder()
		board.ServeHTTP(page, httptest.NewRequest(http.MethodGet, "http://localhost/api/state", nil))
		if page.Code != http.StatusOK || strings.Contains(fmt.Sprint(families)+page.Body.String(), "guest") {
			t.Errorf("the observers show controllers that have ended: %d %s", page.Code, page.Body)
		}
	})
}

func TestRun_addsAControllerWithoutRightsAndTheOthersWorkOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var first, second atomic.Int32
		manager := hark.NewManager(w.Client, sharedOptions(t, w.Client))
		o := hark.Options[corev1.ConfigMap]{Reconcile: rig.Counting(&first)}
		hark.New(manager, o) // it never runs
		rig.Start(t, hark.New(manager, o))
		rig.Settle(time.Second)
		standby := startReplica(t, w, 1, "", rig.Idle)

		allow := w.Inject(harktest.Fault{Resource: "pods", Code: 403})
		o.Reconcile = rig.Counting(&second)
		o.Watches = []hark.Watch{hark.Owns[corev1.Pod]()}
		rig.Start(t, hark.New(manager, o))
		rig.Settle(time.Minute)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("b")))
		rig.Settle(time.Second)
		if first.Load() != 2 || second.Load() != 0 {
			t.Errorf("%d and %d reconciles; want 2 and 0", first.Load(), second.Load())
		}

		allow()
		rig.Settle(time.Minute)
		if first.Load() != 2 || second.Load() != 2 {
			t.Errorf("%d and %d reconciles; want 2 each", first.Load(), second.Load())
		}
		standby.seen.Want(t, "")
	})
}

// Another controller of the process has taken the Lease, so this one never sees it free.
func TestTerm_goesToAControllerThatCanOnlyList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var calls atomic.Int32
		shared := sharedOptions(t, w.Client)
		manager := hark.NewManager(w.Client, shared)
		o := rig.Idle
		rig.Start(t, hark.New(manager, o))

		w.Inject(harktest.Fault{Resource: "pods", Verb: "watch", Code: 403})
		_, err := informer.For[corev1.Pod](t.Context(), shared.Cache.Factory)
		rig.Must(t, err)
		rig.Start(t, shared.Cache.Factory)
		rig.Settle(time.Minute) // so the watch fails already when the controller starts

		o.Reconcile = rig.Counting(&calls)
		o.Watches = []hark.Watch{hark.Owns[corev1.Pod]()}
		rig.Start(t, hark.New(manager, o))
		rig.Settle(10 * time.Second)
		if calls.Load() != 1 {
			t.Errorf("%d reconciles; want 1", calls.Load())
		}
	})
}

func TestStuckReconcile_keepsTheLeaseAfterItsControllerHasLeft(t *testing.T) {
	for _, returns := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("stuck")))

			shared := sharedOptions(t, w.Client)
			manager := hark.NewManager(w.Client, shared)
			o := rig.Idle
			stopLast := rig.Start(t, hark.New(manager, o))

			release := make(chan struct{})
			var s rig.Starts
			o.Reconcile = s.HangUntil(release)
			stopStuck := rig.Start(t, hark.New(manager, o))
			rig.Settle(time.Second)
			if err := stopStuck(); !errors.Is(err, hark.ErrUnfinished) {
				t.Errorf("Run returned %v", err)
			}

			if returns {
				close(release)
			} else {
				defer close(release)
			}
			rig.Settle(time.Minute)
			err := stopLast()
			released := opaque.Unwrap(shared.Replicas).Status().Leases[0].Holder == ""
			if released != returns || (err == nil) != returns {
				t.Errorf("the reconcile has returned: %t; the Lease is released: %t; Run returned %v",
					returns, released, err)
			}
		})
	}
}

func TestRun_letsOneControllerAtATimeUseAFinalizerOnAnObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var s rig.Starts
		release := make(chan struct{})
		in := func(namespaces ...string) *hark.Controller[corev1.ConfigMap] {
			return hark.New(w.Manager(namespaces...), hark.Options[corev1.ConfigMap]{
				Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/x", Cleanup: rig.DoNothing},
				Reconcile: s.HangUntil(release),
			})
		}
		synced := func(c *hark.Controller[corev1.ConfigMap]) bool {
			rig.Settle(time.Second)
			return opaque.Unwrap(c).Status().Synced
		}

		first, elsewhere := in("default"), in("other")
		stopFirst := rig.Start(t, first)
		rig.Start(t, elsewhere)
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

		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("stuck")))
		rig.Settle(time.Second)
		go func() { _ = stopFirst() }()
		rig.Settle(time.Second)

		successor := in("default")
		rig.Start(t, successor)
		if synced(successor) {
			t.Error("the successor runs while the first controller still reconciles")
		}

		close(release)
		if !synced(successor) {
			t.Error("the successor does not run")
		}
	})
}
