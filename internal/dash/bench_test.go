//go:build unix

package dash_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/cputime"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

// BenchmarkOverview_ofFailingKeys asks for the overview once a second, as the page
// does. It reports the share of a core that this takes, with the garbage collector,
// and by how much the process grows at its peak.
// The dashboard reuses its results for a while, so run it with -benchtime 90x.
func BenchmarkOverview_ofFailingKeys(b *testing.B) {
	for _, keys := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			board := failAll(b, keys)
			b.ReportAllocs()

			debug.FreeOSMemory()
			size := processSize()
			peak := size

			began, cpu := time.Now(), cputime.Used()
			for b.Loop() {
				request := httptest.NewRequest(http.MethodGet, "http://localhost/api/state", nil)
				board.ServeHTTP(httptest.NewRecorder(), request)
				peak = max(peak, processSize())
				time.Sleep(time.Second)
			}

			b.ReportMetric(100*float64(cputime.Used()-cpu)/float64(time.Since(began)), "%core")
			b.ReportMetric(float64(peak-size)/(1<<20), "peak-MiB")
		})
	}
}

// processSize returns the bytes that the runtime has taken from the system and not
// returned.
func processSize() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.Sys - m.HeapReleased
}

// failAll returns the dashboard of a controller whose keys have all failed once.
func failAll(b *testing.B, keys int) *dash.Dashboard {
	server := harktest.StartWith(b, harktest.Options{InMemory: true})
	for n := range keys {
		rig.Must(b, server.Preload(rig.ConfigMap(fmt.Sprint("web-", n))))
	}

	board := dash.New(dash.Options{})
	manager := hark.NewManager(must.Get(kube.New(server.Config(), kube.Options{})), hark.ManagerOptions{
		Observers: []observe.Observer{telemetry.Public(board)},
		Logger:    rig.Quiet,
	})

	var failed, running sync.WaitGroup
	failed.Add(keys)
	o := hark.Options[corev1.ConfigMap]{
		Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			defer failed.Done()
			return hark.Result{}, fmt.Errorf(`sync %s: Get "https://example.com/%s": connection refused`, k.Name, k)
		},
	}
	o.Queue.Backoff = workqueue.Backoff{Base: time.Hour, Max: time.Hour}
	running.Go(func() { _ = hark.New(manager, o).Run(b.Context()) })
	b.Cleanup(running.Wait)

	// The queue remembers each run for a moment.
	failed.Wait()
	time.Sleep(3 * time.Second)
	return board
}
