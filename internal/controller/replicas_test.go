package controller_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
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
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/workqueue"
)

// seeds is the number of random histories in a test of replicas:
//
//	go test ./internal/controller -run TestReplicas_ -seeds 200
var seeds = flag.Int("seeds", 1, "random histories for each test of replicas")

// TestReplicas_runEveryKeyAfterItsLastChange changes objects at random, while processes stop, start
// and lose their network. No key may run twice at once. In the end each key must have run with its last
// version.
func TestReplicas_runEveryKeyAfterItsLastChange(t *testing.T) {
	randtest.Run(t, *seeds, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) { replicasRunEveryKey(t, seed, 1, 5) })
	})
}

// TestReplicas_shareTheKeys does this with shards and 2 to 20 processes. A minute after the last
// fault the numbers of shards must differ by one at most.
func TestReplicas_shareTheKeys(t *testing.T) {
	randtest.SkipIfShort(t)
	randtest.Run(t, *seeds, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) { replicasRunEveryKey(t, seed, 20, 20) })
	})
}

func replicasRunEveryKey(t *testing.T, seed uint64, maxShards, maxProcesses int) {
	rng := rand.New(rand.NewPCG(seed, 0))
	shards := 1 + rng.IntN(maxShards)
	w := rig.New(t)
	r := recorder{
		rng:     rand.New(rand.NewPCG(seed, 1)),
		done:    map[hark.Key]string{},
		running: map[hark.Key]bool{},
	}

	type process struct {
		elector *replicas.Elector
		network *flaky.Network
		stop    func() error
		ended   chan struct{} // closed when Run has returned
	}
	launch := func() process {
		network := flaky.New(flaky.Options{
			Seed:  rng.Uint64(),
			Delay: time.Duration(rng.IntN(300)+1) * time.Millisecond,
			Loss:  0.1,
		})
		t.Cleanup(network.Wait)
		config := w.Config()
		flaky.Install(config, network.Wrap)
		client := rig.Connect(t, config)

		elector, err := replicas.New(client, replicas.Options{
			Namespace: "default", Name: "x", Shards: shards, Logger: rig.Quiet,
		})
		rig.Must(t, err)
		manager := hark.NewManager(client, hark.ManagerOptions{
			Namespaces: informer.NamedNamespaces("default"),
			Replicas:   elector,
			Logger:     rig.Quiet,
		})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: r.reconcile,
			Workers:   4,
			Queue: hark.QueueOptions{
				Backoff: workqueue.Backoff{Base: 10 * time.Millisecond, Max: 10 * time.Second},
			},
		})

		ended := make(chan struct{})
		stop := rig.Start(t, rig.RunFunc(func(ctx context.Context) error {
			defer close(ended)
			return c.Run(ctx)
		}))
		return process{elector, network, stop, ended}
	}

	processes := make([]process, 2+rng.IntN(1+rng.IntN(maxProcesses-1))) // more often few
	for i := range processes {
		processes[i] = launch()
	}
	restartEnded := func() {
		for i, p := range processes {
			if chans.IsClosed(p.ended) {
				processes[i] = launch()
			}
		}
	}

	var pending sync.WaitGroup
	want := map[hark.Key]string{}
	for n := range 600 {
		if n == 400 { // from now on no process stops, but networks still fail
			pending.Wait()
			rig.Settle(time.Minute)
		}

		mutate(t, w, rng, fmt.Sprintf("m%d", rng.IntN(20)), n, want)
		time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)

		restartEnded()
		i := rng.IntN(len(processes))
		switch p := processes[i]; rng.IntN(30) {
		case 0:
			if n >= 400 {
				continue
			}
			pending.Go(func() { _ = p.stop() }) // it may not be synced
			processes[i] = launch()
		case 1:
			heal, after := p.network.Cut(), time.Duration(rng.IntN(20))*time.Second
			pending.Go(func() {
				time.Sleep(after)
				heal()
			})
		}
	}

	pending.Wait()
	restartEnded()
	rig.Settle(time.Minute)
	least, most := shards, 0
	for _, p := range processes {
		working := 0
		for _, l := range opaque.Unwrap(p.elector).Status().Leases {
			if l.Working {
				working++
			}
		}
		least, most = min(least, working), max(most, working)
	}
	if most > least+1 {
		t.Errorf("of %d shards and %d processes, one has %d and another one %d",
			shards, len(processes), least, most)
		for _, p := range processes {
			t.Logf("%+v", opaque.Unwrap(p.elector).Status())
		}
	}

	rig.Settle(time.Minute) // longer than the remaining backoffs
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, version := range want {
		if got := r.done[k]; version != "" && got != version { // a deletion may fall into a hand-over
			t.Errorf("%s: last run with version %q, want %q", k, got, version)
		}
	}
	for _, problem := range r.problems {
		t.Error(problem)
	}
}

// A process without the Lease runs nothing. Its successor runs the objects that exist.
func TestReplicas_workOnlyWhereTheLeaseIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("b")))

		var seen rig.Lines
		launch := func(name string) (stop func() error) {
			elector, err := replicas.New(w.Client, replicas.Options{
				Namespace: "default", Name: "x", Identity: name, Logger: rig.Quiet,
			})
			rig.Must(t, err)
			manager := w.ManagerWith(hark.ManagerOptions{
				Namespaces: informer.NamedNamespaces("default"),
				Replicas:   elector,
			})
			return rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
				Reconcile: func(
					_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
				) (hark.Result, error) {
					seen.Add(fmt.Sprintf("%s %s %t", name, k.Name, m != nil))
					return hark.Result{}, nil
				},
			}))
		}

		stop := launch("one")
		rig.Settle(time.Second)
		launch("two")
		rig.Settle(time.Minute)
		seen.Want(t, "one a true, one b true")

		lift := w.Inject(harktest.Fault{Resource: "leases", Code: 503})
		// 12 s after the last renewal, nobody may work.
		rig.Settle(12 * time.Second)
		rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("b")))
		rig.Settle(time.Second)
		seen.Want(t, "")

		if err := stop(); !errors.Is(err, replicas.ErrLeaseLost) {
			t.Errorf("Run = %v; want ErrLeaseLost", err)
		}

		lift()
		rig.Settle(20 * time.Second)
		seen.Want(t, "two a true")
	})
}

// TestReplicas_serveSeveralControllers hands two controllers over together, when the last run of both
// has ended.
func TestReplicas_serveSeveralControllers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("m")))
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "s", "red")))

		var seen rig.Lines
		launch := func(name string) (stop context.CancelFunc) {
			elector, err := replicas.New(w.Client, replicas.Options{
				Namespace: "default", Name: "x", Identity: name, Logger: rig.Quiet,
			})
			rig.Must(t, err)
			manager := w.ManagerWith(hark.ManagerOptions{Replicas: elector})
			hark.New(manager, hark.Options[corev1.ConfigMap]{
				FieldSelector: "metadata.name=m",
				Reconcile: func(
					context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap,
				) (hark.Result, error) {
					seen.Add(name + " ConfigMap")
					return hark.Result{}, nil
				},
			})
			hark.New(manager, hark.Options[corev1.Secret]{
				Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Secret) (hark.Result, error) {
					time.Sleep(10 * time.Second)
					seen.Add(name + " Secret")
					return hark.Result{}, nil
				},
			})

			ctx, cancel := context.WithCancel(context.Background())
			done := make(chan struct{})
			go func() {
				defer close(done)
				if err := manager.Run(ctx); err != nil {
					t.Error(err)
				}
			}()
			t.Cleanup(func() { cancel(); <-done })
			return cancel
		}

		stop := launch("one")
		rig.Settle(time.Second)
		launch("two")
		rig.Settle(time.Second)
		seen.Want(t, "one ConfigMap")

		// The reconcile of the Secret has 8 s to go, and holds up the failover of
		// both controllers.
		stop()
		rig.Settle(5 * time.Second)
		seen.Want(t, "")

		rig.Settle(5 * time.Second)
		seen.Want(t, "one Secret, two ConfigMap")

		rig.Settle(10 * time.Second)
		seen.Want(t, "two Secret")
	})
}

// The owner must run only in the process that has its shard.
func TestReplicas_runTheOwnerOfAnOwnedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		const owners = 10
		var secrets []*corev1.Secret
		for i := range owners {
			owner := rig.ConfigMap(fmt.Sprintf("m%d", i))
			rig.Must(t, w.Create(t.Context(), owner))
			secret := &corev1.Secret{
				Namespace: "default",
				Name:      fmt.Sprintf("s%d", i),
				OwnerReferences: []metav1.OwnerReference{
					*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
				},
			}
			rig.Must(t, w.Create(t.Context(), secret))
			secrets = append(secrets, secret)
		}

		var mu sync.Mutex
		runs := map[hark.Key]string{} // the processes that ran it
		for _, name := range []string{"a", "b"} {
			elector, err := replicas.New(w.Client, replicas.Options{
				Namespace: "default", Name: "x", Identity: name, Shards: 6, Logger: rig.Quiet,
			})
			rig.Must(t, err)
			manager := w.ManagerWith(hark.ManagerOptions{
				Namespaces: informer.NamedNamespaces("default"),
				Replicas:   elector,
			})
			rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
				Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
				Reconcile: func(
					_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
				) (hark.Result, error) {
					mu.Lock()
					defer mu.Unlock()
					runs[k] += name
					return hark.Result{}, nil
				},
			}))
		}
		rig.Settle(time.Minute)

		clear(runs)
		for _, s := range secrets {
			rig.Must(t, w.Change(t.Context(), s, func() { s.Data = map[string][]byte{"new": nil} }))
		}
		rig.Settle(time.Second)

		by := map[string]int{}
		for _, name := range runs {
			by[name]++
		}
		if by["a"] == 0 || by["b"] == 0 || by["a"]+by["b"] != owners {
			t.Errorf("the owners were run by %v", runs)
		}
	})
}

// Nobody waits for Run. If the server closed first, Run would try to release
// its Lease after the bubble's clock has stopped.
func TestReplicas_endBeforeTheServerOfATest(t *testing.T) {
	for range randtest.Scaled(20) {
		synctest.Test(t, func(t *testing.T) {
			client, err := kube.New(
				harktest.StartWith(t, harktest.Options{InMemory: true}).Config(), kube.Options{})
			rig.Must(t, err)

			for range 2 {
				elector, err := replicas.New(client, replicas.Options{
					Namespace: "default", Name: "x", Logger: rig.Quiet,
				})
				rig.Must(t, err)
				manager := hark.NewManager(client, hark.ManagerOptions{Replicas: elector, Logger: rig.Quiet})
				c := hark.New(manager, hark.Options[corev1.Namespace]{
					Reconcile: func(
						context.Context, *hark.Cache, hark.Key, *corev1.Namespace,
					) (hark.Result, error) {
						return hark.Result{}, nil
					},
				})
				go func() {
					if err := c.Run(t.Context()); err != nil {
						t.Error(err)
					}
				}()
			}

			time.Sleep(time.Minute)
		})
	}
}
