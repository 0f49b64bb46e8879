package metrics_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/standalone"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

func TestCollector_staysTrueAndSmallUnderABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		collector, registry := newCollector(t)
		queue := workqueue.New(workqueue.Options[watch.Key]{Lane: func(k watch.Key) string { return k.Namespace }})
		release := make(chan struct{})
		defer close(release)
		work := func(_ context.Context, k watch.Key) (workqueue.Result, error) {
			switch k.Name {
			case "fails":
				return workqueue.Result{}, errors.New("refused")
			case "hangs":
				<-release
			}
			return workqueue.Result{}, nil
		}
		pool := workqueue.PoolOptions[watch.Key]{Workers: 1, Timeout: time.Second, Logger: slog.New(slog.DiscardHandler)}
		go standalone.NewPool(queue, work, pool, standalone.Options{Name: "jobs", Observers: []observe.Observer{collector}}).Run(t.Context())
		series := countSeries(t, registry)

		for i := range 10_000 {
			queue.Add(watch.Key{Namespace: fmt.Sprint("done-", i), Name: "a"})
		}
		queue.Add(watch.Key{Name: "fails"})
		synctest.Wait()
		queue.Add(watch.Key{Name: "hangs"})
		synctest.Wait()
		for i := range 10_000 {
			queue.AddWith(watch.Key{Namespace: fmt.Sprint("waits-", i), Name: "a"}, workqueue.AddOptions{Class: workqueue.Routine})
		}
		time.Sleep(5 * time.Second)

		expect(t, registry, "hark_failing_keys", `hark_failing_keys{controller="jobs"} 1`)
		expect(t, registry, "hark_stuck_reconciles", `hark_stuck_reconciles{controller="jobs"} 1`)
		expect(t, registry, "hark_queued_keys", `hark_queued_keys{class="change",controller="jobs"} 1`,
			`hark_queued_keys{class="routine",controller="jobs"} 10000`)
		if now := countSeries(t, registry); now != series {
			t.Errorf("%d series with 20,000 namespaces, and %d with none", now, series)
		}
	})
}

func countSeries(t *testing.T, registry *prometheus.Registry) int {
	t.Helper()
	n, err := testutil.GatherAndCount(registry)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
