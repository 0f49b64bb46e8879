// Package failover measures in virtual time how a standby takes over from a leader that stops cleanly.
package failover

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/report"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

// Names of the measured values. Both count from the stop of the leader until the first reconcile of the standby.
const (
	Pause   = "failover pause"   // in seconds
	Traffic = "failover traffic" // the bytes of all responses to the standby, not compressed
)

// Pods is the number of objects.
const Pods = 1000

// failovers is the number of samples for a median. The result depends on when the standby next looks at the Lease.
const failovers = 15

// runFunc runs one replica until ctx ends.
type runFunc func(ctx context.Context, config *rest.Config, onReconcile func()) error

var sides = map[string]runFunc{
	"manager":       runManager(false),
	"manager+tuned": runManager(true),
	"hark":          runHark,
}

// Measure lets replicas of a side replace each other. It needs a test, because only that can have virtual time.
func Measure(t *testing.T, side string) map[string]float64 {
	run := sides[side]
	if run == nil {
		t.Fatalf("the side %q has no leader election", side)
	}
	var pauses, traffic []float64
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true, NoCompression: true})
		for pod := range input.Must(input.Set{Kind: input.Pods, Count: Pods}.Objects()) {
			if err := server.Preload(pod); err != nil {
				t.Fatal(err)
			}
		}
		// A manager that is elected during its warm-up waits for a mutex, which stops virtual time. So each side
		// begins as the standby of a manager without a warm-up.
		founder := start(t, runManager(false), server.Config())
		founder.awaitReconcile(t)
		leader := start(t, run, server.Config())
		time.Sleep(time.Minute)
		founder.stop()
		leader.awaitReconcile(t)
		for i := range failovers {
			standby := start(t, run, server.Config())
			time.Sleep(time.Minute + time.Duration(i)*2*time.Second/failovers) // spread over the period of the election
			began, before := time.Now(), standby.received.Load()
			leader.stop()
			first := standby.awaitReconcile(t)
			pauses = append(pauses, first.at.Sub(began).Seconds())
			traffic = append(traffic, float64(first.received-before))
			leader = standby
		}
		leader.stop()
		time.Sleep(time.Minute) // controller-runtime does not wait for all its goroutines
	})
	return map[string]float64{Pause: report.Median(pauses), Traffic: report.Median(traffic)}
}

// replica is a running program.
type replica struct {
	received atomic.Int64 // bytes of responses
	first    chan moment  // gets that of the first reconcile
	stop     func()
}

type moment struct {
	at       time.Time
	received int64
}

func start(t *testing.T, run runFunc, config *rest.Config) *replica {
	r := &replica{first: make(chan moment, 1)}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return countingTransport{next, &r.received} })
	onReconcile := sync.OnceFunc(func() { r.first <- moment{time.Now(), r.received.Load()} })
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx, config, onReconcile); err != nil {
			t.Error(err)
		}
	})
	r.stop = func() {
		cancel()
		running.Wait()
	}
	return r
}

func (r *replica) awaitReconcile(t *testing.T) (first moment) {
	select {
	case first = <-r.first:
	case <-time.After(5 * time.Minute):
		t.Fatal("the replica has not taken over")
	}
	return first
}

// runManager returns controller-runtime. A tuned one fills its cache while it stands by, and releases the Lease when it stops.
func runManager(isTuned bool) runFunc {
	return func(ctx context.Context, config *rest.Config, onReconcile func()) error {
		o := ctrl.Options{LeaderElection: true, LeaderElectionNamespace: "default", LeaderElectionID: "bench", LeaderElectionReleaseOnCancel: isTuned}
		o.Metrics.BindAddress = "0"
		o.Controller.SkipNameValidation = new(true)
		o.Controller.EnableWarmup = &isTuned
		manager, err := ctrl.NewManager(config, o)
		if err != nil {
			return err
		}
		err = ctrl.NewControllerManagedBy(manager).For(&corev1.Pod{}).Complete(reconcile.Func(func(context.Context, ctrl.Request) (ctrl.Result, error) {
			onReconcile()
			return ctrl.Result{}, nil
		}))
		if err != nil {
			return err
		}
		return manager.Start(ctx)
	}
}

func runHark(ctx context.Context, config *rest.Config, onReconcile func()) error {
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return err
	}
	defer client.CloseIdle()
	elector, err := replicas.New(client, replicas.Options{Namespace: "default", Name: "bench"})
	if err != nil {
		return err
	}
	manager := hark.NewManager(client, hark.ManagerOptions{Replicas: elector, Logger: slog.New(slog.DiscardHandler)})
	hark.New(manager, hark.Options[corev1.Pod]{
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Pod) (hark.Result, error) {
			onReconcile()
			return hark.Result{}, nil
		},
	})
	return manager.Run(ctx)
}

// countingTransport counts the bytes that are read from responses.
type countingTransport struct {
	next  http.RoundTripper
	count *atomic.Int64
}

func (t countingTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

func (t countingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err == nil {
		response.Body = countingBody{response.Body, t.count}
	}
	return response, err
}

type countingBody struct {
	io.ReadCloser
	count *atomic.Int64
}

func (b countingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.count.Add(int64(n))
	return n, err
}
