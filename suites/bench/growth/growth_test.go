// Package growth shows whether the cost for one pod grows with the cluster. It
// takes each of Hark's three APIs through the rare events of a program's life,
// with 15,000 and with 150,000 pods:
//
//	go test ./suites/bench/growth -run '^$' -bench . -v -timeout 1h
package growth

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/apiserver"
	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/suites/bench/internal/process"
	"github.com/gocampus/hark/suites/bench/internal/watches"
)

// TestMain also runs the test binary as the API server.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "serve" {
		utilruntime.Must(apiserver.Main(os.Args[2], os.Stdin, os.Stdout))
		return
	}
	log.SetLogger(logr.Discard())
	os.Exit(m.Run())
}

// BenchmarkLife logs, for each event, the CPU time per pod, the peak of the
// resident memory, and the heap per pod afterwards.
func BenchmarkLife(b *testing.B) {
	for _, pods := range []int{15_000, 150_000} {
		b.Run(fmt.Sprint(pods), func(b *testing.B) {
			server := startServer(b, pods)
			for _, api := range apis {
				b.Run(api.name, func(b *testing.B) {
					for b.Loop() {
						live(b, server, pods, api.new)
					}
				})
			}
		})
	}
}

func TestLife_returnsFreedMemory(t *testing.T) {
	const pods = 8000
	server := startServer(t, pods)
	for _, api := range apis {
		t.Run(api.name, func(t *testing.T) {
			heap := live(t, server, pods, api.new)

			for _, limit := range []struct {
				after, before string
				ratio         float64
			}{
				{"relist, one changed", "start", 1.1},
				{"resync", "relist, all changed", 1.2},
				// Maps shrink only when they are a quarter full, and a deleted pod's
				// bytes stay while its siblings are stored as differences from them.
				{"delete half", "list by label", 0.8},
				{"leave a tenth", "list by label", 0.4},
				{"shutdown", "start", 0.15},
			} {
				if ratio := heap[limit.after] / heap[limit.before]; ratio > limit.ratio {
					t.Errorf("the heap after %q is %.2f of that after %q; want at most %v",
						limit.after, ratio, limit.before, limit.ratio)
				}
			}
		})
	}
}

// startServer starts a server with the steps that live expects.
func startServer(t testing.TB, pods int) apiserver.Endpoint {
	return serve(t, apiserver.Script{
		Set: input.Set{Kind: input.Pods, Count: pods, Nodes: pods / 40},
		Steps: []apiserver.Step{
			{Count: 1, IsMissed: true}, // without any change, nothing would show the relist's end
			{Count: pods, IsMissed: true},
			{Count: pods / 2, Deletes: true},
			{Count: pods * 4 / 10, Deletes: true},
		},
	})
}

// serve runs a server in another process, until the end of the test.
func serve(t testing.TB, script apiserver.Script) apiserver.Endpoint {
	server, stop, err := apiserver.Start(t.Context(), must.Get(os.Executable()), script)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return server
}

// counter counts the calls of a handler or a reconcile.
type counter struct{ atomic.Int64 }

// take waits for n calls, and subtracts them.
func (c *counter) take(n int) {
	for c.Load() < int64(n) {
		time.Sleep(20 * time.Millisecond)
	}
	c.Add(-int64(n))
}

// live takes a program through all events. It returns the heap after each, in
// bytes and by the name of the event.
func live(t testing.TB, server apiserver.Endpoint, pods int, newProgram constructor) map[string]float64 {
	emptyHeap := process.LiveHeap()
	heap := map[string]float64{}
	measure := func(event string, do func()) {
		debug.FreeOSMemory()
		process.ResetPeakRSS()
		began := process.CPUTime()
		do()
		process.WaitUntilIdle()

		cpu := (process.CPUTime() - began) / time.Duration(pods)
		time.Sleep(2500 * time.Millisecond) // the manager's queue remembers a key for a moment after its reconcile
		heap[event] = process.LiveHeap() - emptyHeap
		t.Logf("%-20s %10v/pod, peak %4.0f MiB, then %4.0f B/pod",
			event, cpu, process.PeakRSS()/(1<<20), heap[event]/float64(pods))
	}

	config := must.Get(clientcmd.RESTConfigFromKubeConfig(server.Kubeconfig))
	var control watches.Control
	control.AddTo(config)
	var reconciles counter
	// The first resync must not begin while the late handler is being measured.
	resync := 5*time.Second + time.Duration(pods)*250*time.Microsecond
	p := newProgram(config, &reconciles, resync)

	var shutDown func()
	measure("start", func() {
		shutDown = start(p.run)
		reconciles.take(pods)
	})

	relist := func(changed int) {
		utilruntime.Must(control.Expire(func() error { return nil }))
		reconciles.take(changed)
	}
	measure("relist, one changed", func() { relist(1) })
	measure("relist, all changed", func() { relist(pods) })

	var events counter
	var removeHandler func()
	measure("late handler", func() {
		removeHandler = p.addHandler(&events)
		events.take(pods)
	})
	measure("resync", func() {
		events.take(pods)
		removeHandler()
		removeHandler = nil
	})

	measure("late index", func() { p.addIndex(t.Context()) })
	measure("list by label", func() {
		if p.countByLabel(t.Context(), input.FewPods()) == 0 {
			t.Error("the list has found no pod")
		}
	})

	deletePods := func(count int) {
		control.Play(10_000)
		reconciles.take(count)
	}
	measure("delete half", func() { deletePods(pods / 2) })
	measure("leave a tenth", func() { deletePods(pods * 4 / 10) })

	measure("shutdown", func() {
		shutDown()
		shutDown = nil
		p = nil
	})
	return heap
}

// start calls run in a goroutine. stop ends its context, and waits for it.
func start(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- run(ctx) }()
	return func() {
		cancel()
		utilruntime.Must(<-ended)
	}
}
