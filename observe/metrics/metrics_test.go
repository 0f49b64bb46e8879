package metrics_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/replicas"
)

func TestCollector_countsWaitingKeysAsNoReconciles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), &corev1.ConfigMap{
			Namespace: "default", Name: "a",
		}))
		collector, registry := newCollector(t)
		manager := w.ManagerWith(hark.ManagerOptions{Observers: []observe.Observer{collector}})
		hark.New(manager, hark.Options[corev1.ConfigMap]{
			Name: "example",
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{RequeueAfter: time.Minute}, nil
			},
		})
		go manager.Run(t.Context())
		time.Sleep(time.Second)

		w.Inject(harktest.Fault{Resource: "configmaps", Code: 403})
		w.CloseWatches()
		time.Sleep(time.Hour)

		expect(t, registry, "hark_informer_stale",
			`hark_informer_stale{informer="configmaps in all namespaces (v1)"} 1`)
		expect(t, registry, "hark_waiting_keys", `hark_waiting_keys{controller="example"} 1`)
		expect(t, registry, "controller_runtime_reconcile_errors_total",
			`controller_runtime_reconcile_errors_total{controller="example"} 0`)
		if text := gathered(t, registry); !strings.Contains(text,
			`controller_runtime_reconcile_total{controller="example",result="requeue_after"} 1`+"\n") {
			t.Errorf("want one reconcile in\n%s", text)
		}
	})
}

// Such keys come from owner references, whose names the server does not validate.
// Both the controller and the collector have to let go of them.
func TestCollector_keepsFewParkedKeysWithoutAnObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		collector, _ := newCollector(t)
		manager := rig.New(t).ManagerWith(hark.ManagerOptions{Observers: []observe.Observer{collector}})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, hark.Permanent(errors.New("there is no object"))
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Second)
		ordinary := hark.Key{Namespace: "default", Name: "ordinary"}
		rig.Must(t, c.Enqueue(ordinary, 0))
		rig.Settle(time.Second)
		before := heaptest.Live()

		for i := range 100 {
			name := fmt.Sprint(i, strings.Repeat("n", 200_000))
			rig.Must(t, c.Enqueue(hark.Key{Namespace: "default", Name: name}, 0))
			rig.Settle(time.Second)
		}
		rig.Settle(5 * time.Minute)

		if kept := heaptest.Live() - before; kept > 5<<20 {
			t.Errorf("%d MiB are kept of names that had 19 MiB", kept>>20)
		}
		if !c.Unpark(ordinary) {
			t.Error("the long keys have displaced an ordinary one")
		}
	})
}

func TestCollector_hasTheNamesOfControllerRuntime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		for _, name := range []string{"good", "bad", "hopeless", "later", "slow"} {
			rig.Must(t, server.Create(t.Context(), &corev1.ConfigMap{
				Namespace: "default", Name: name,
			}))
		}

		collector, registry := newCollector(t)
		config, err := metrics.CountRequests(server.Config(), registry)
		rig.Must(t, err)
		client := rig.Connect(t, config)
		manager := hark.NewManager(client, hark.ManagerOptions{Observers: []observe.Observer{collector}})
		controller := hark.New(manager, hark.Options[corev1.ConfigMap]{
			Name: "example", Workers: 3, Timeout: time.Second,
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				time.Sleep(3 * time.Millisecond)
				switch k.Name {
				case "bad":
					return hark.Result{}, errors.New("bad")
				case "hopeless":
					return hark.Result{}, hark.Permanent(errors.New("hopeless"))
				case "later":
					return hark.Result{RequeueAfter: time.Hour}, nil
				case "slow":
					<-ctx.Done()
					return hark.Result{}, hark.Permanent(ctx.Err())
				}
				return hark.Result{}, nil
			},
		})
		expect(t, registry, "hark_controller_synced", `hark_controller_synced{controller="example"} 0`)

		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- manager.Run(ctx) }()
		<-controller.Synced()
		synctest.Sleep(2 * time.Second)

		status := opaque.Unwrap(controller).Status()
		if status.Counts.Failures < 4 {
			t.Errorf("%d failures; want some of bad, one of hopeless, one of slow", status.Counts.Failures)
		}
		expect(t, registry, "hark_controller_synced", `hark_controller_synced{controller="example"} 1`)
		expect(t, registry, "controller_runtime_terminal_reconcile_errors_total",
			`controller_runtime_terminal_reconcile_errors_total{controller="example"} 2`)
		expect(t, registry, "controller_runtime_reconcile_timeouts_total",
			`controller_runtime_reconcile_timeouts_total{controller="example"} 1`)
		expect(t, registry, "controller_runtime_max_concurrent_reconciles",
			`controller_runtime_max_concurrent_reconciles{controller="example"} 3`)
		expect(t, registry, "hark_parked_keys", `hark_parked_keys{controller="example"} 2`)
		expect(t, registry, "hark_failing_keys", `hark_failing_keys{controller="example"} 1`)
		expect(t, registry, "hark_informer_objects",
			`hark_informer_objects{informer="configmaps in all namespaces (v1)"} 5`)

		text := gathered(t, registry)
		for _, want := range []string{
			`controller_runtime_reconcile_total{controller="example",result="success"} 1`,
			`controller_runtime_reconcile_total{controller="example",result="requeue_after"} 1`,
			`controller_runtime_reconcile_time_seconds_bucket{controller="example",le="0.005"}`,
			`workqueue_depth{controller="example",name="example",priority="0"} 0`,
			`workqueue_queue_duration_seconds_count{controller="example",name="example"}`,
			`rest_client_requests_total{code="200",host="`,
		} {
			if !strings.Contains(text, want) {
				t.Errorf("there is no %s in\n%s", want, text)
			}
		}

		if problems, err := testutil.GatherAndLint(registry); err != nil {
			t.Error(err)
		} else {
			for _, p := range problems {
				if strings.HasPrefix(p.Metric, "hark_") {
					t.Errorf("%s: %s", p.Metric, p.Text)
				}
			}
		}

		stop()
		if err := <-done; err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
}

func TestCollector_exportsTheHolderOfEachLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		start := func(identity string) (registry *prometheus.Registry, stop func() error) {
			client := rig.Connect(t, server.Config())
			elector, err := replicas.New(client, replicas.Options{
				Namespace: "default", Name: "x", Shards: 2, Identity: identity,
			})
			rig.Must(t, err)
			collector, registry := newCollector(t)
			manager := hark.NewManager(client, hark.ManagerOptions{
				Replicas:  elector,
				Observers: []observe.Observer{collector},
			})
			newController(manager, "first")
			newController(manager, "second")

			expect(t, registry, "leader_election_master_status",
				`leader_election_master_status{name="x"} 0`, `leader_election_master_status{name="x-1"} 0`)
			expect(t, registry, "hark_lease_status_reason",
				`hark_lease_status_reason{name="x",reason="NotStarted"} 1`,
				`hark_lease_status_reason{name="x-1",reason="NotStarted"} 1`)
			expect(t, registry, "hark_lease_holder_info")
			return registry, rig.Start(t, manager)
		}

		begun := time.Now().Unix()
		a, stopA := start("a")
		time.Sleep(time.Minute)
		b, stopB := start("b")
		defer stopB()
		time.Sleep(time.Minute)

		expect(t, a, "leader_election_master_status",
			`leader_election_master_status{name="x"} 1`, `leader_election_master_status{name="x-1"} 0`)
		for _, registry := range []*prometheus.Registry{a, b} {
			expect(t, registry, "hark_lease_status_reason")
			expect(t, registry, "hark_lease_holder_info",
				`hark_lease_holder_info{holder="a",name="x"} 1`,
				`hark_lease_holder_info{holder="b",name="x-1"} 1`)
			expect(t, registry, "hark_lease_acquired_timestamp_seconds",
				fmt.Sprintf(`hark_lease_acquired_timestamp_seconds{name="x"} %g`, float64(begun)),
				fmt.Sprintf(`hark_lease_acquired_timestamp_seconds{name="x-1"} %g`, float64(begun+60)))
		}

		server.Inject(harktest.Fault{Resource: "leases", Code: 403})
		stopA()
		time.Sleep(time.Minute)
		expect(t, b, "hark_lease_status_reason",
			`hark_lease_status_reason{name="x",reason="Forbidden"} 1`,
			`hark_lease_status_reason{name="x-1",reason="Forbidden"} 1`)

		if problems, err := testutil.GatherAndLint(b); err != nil || len(problems) > 0 {
			t.Errorf("%v %v", problems, err)
		}
	})
}

// newController returns a controller whose first reconcile asks for a retry.
func newController(manager *hark.Manager, name string) *hark.Controller[corev1.ConfigMap] {
	next := workqueue.ErrAgain
	return hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name: name, Workers: 1,
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (_ hark.Result, err error) {
			err, next = next, nil
			return hark.Result{}, err
		},
	})
}

func TestCollector_countsRetriesOfControllersWithOneName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		rig.Must(t, server.Create(t.Context(), &corev1.ConfigMap{
			Namespace: "default", Name: "a",
		}))
		collector, registry := newCollector(t)

		// In the second round, two new controllers take over the labels of the
		// stopped ones.
		for range 2 {
			ctx, stop := context.WithCancel(t.Context())
			var want []string
			for _, label := range []string{"x", "x-2"} {
				client := rig.Connect(t, server.Config())
				c := newController(hark.NewManager(client, hark.ManagerOptions{
					Observers: []observe.Observer{collector},
				}), "x")
				go func() { _ = c.Run(ctx) }()
				for _, result := range []string{
					`"error"} 0`, `"requeue"} 1`, `"requeue_after"} 0`, `"success"} 1`,
				} {
					want = append(want,
						`controller_runtime_reconcile_total{controller="`+label+`",result=`+result)
				}
			}

			time.Sleep(time.Minute)
			expect(t, registry, "controller_runtime_reconcile_total", want...)

			stop()
			time.Sleep(time.Minute)
		}
	})
}

// newCollector returns a collector, and the registry that has only its metrics.
func newCollector(t *testing.T) (*metrics.Collector, *prometheus.Registry) {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	collector, err := metrics.New(registry, metrics.Options{})
	rig.Must(t, err)
	return collector, registry
}

// expect checks the lines of a metric, without its comments. Without any wanted
// lines, it checks that the metric has no series.
func expect(t *testing.T, registry *prometheus.Registry, name string, want ...string) {
	t.Helper()
	var lines []string
	for line := range strings.Lines(gathered(t, registry)) {
		if strings.HasPrefix(line, name+"{") {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	if !slices.Equal(lines, want) {
		t.Errorf("got %q; want %q", lines, want)
	}
}
