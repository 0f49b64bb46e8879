package metrics_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/watch"
)

func TestCollector_staysTrueAndSmallUnderABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		collector, registry := newCollector(t)
		queue := workqueue.New(workqueue.Options[watch.Key]{
			Lane: func(k watch.Key) string { return k.Namespace },
		})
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
		pool := workqueue.PoolOptions[watch.Key]{
			Workers: 1,
			Timeout: time.Second,
			Logger:  slog.New(slog.DiscardHandler),
		}
		go observePool(collector, queue, work, pool).Run(t.Context())
		series := countSeries(t, registry)

		for i := range 10_000 {
			queue.Add(watch.Key{Namespace: fmt.Sprint("done-", i), Name: "a"})
		}
		queue.Add(watch.Key{Name: "fails"})
		synctest.Wait()

		// This key blocks the only worker, so the retry and all later keys stay
		// queued.
		queue.Add(watch.Key{Name: "hangs"})
		synctest.Wait()
		for i := range 10_000 {
			queue.AddWith(watch.Key{Namespace: fmt.Sprint("waits-", i), Name: "a"},
				workqueue.AddOptions{Class: workqueue.Routine})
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

// poolStatus presents a pool as a controller with the name "jobs".
type poolStatus struct {
	telemetry.Controller
	pool *workqueue.Pool[watch.Key]
}

func (p poolStatus) Status() telemetry.Status {
	stats := p.pool.Stats()
	status := telemetry.Status{Name: "jobs", Queue: p.pool.Queue().Stats(), Counts: stats.Counts}
	for _, run := range stats.Running {
		if run.Stuck {
			status.Stuck++
		}
	}
	return status
}

// observePool returns a new pool that reports its runs to the collector.
func observePool(
	collector *metrics.Collector, queue *workqueue.Queue[watch.Key],
	work func(context.Context, watch.Key) (workqueue.Result, error), o workqueue.PoolOptions[watch.Key],
) *workqueue.Pool[watch.Key] {
	var hooks telemetry.Hooks
	o.OnEnd = func(run workqueue.Attempt[watch.Key]) {
		r := &telemetry.Reconcile{Attempt: run}
		hooks.Ended(hooks.Started(context.Background(), r), r)
	}
	pool := workqueue.NewPool(queue, work, o)
	hooks = opaque.Unwrap(collector).Attach(poolStatus{pool: pool})
	return pool
}

func countSeries(t *testing.T, registry *prometheus.Registry) int {
	t.Helper()
	n, err := testutil.GatherAndCount(registry)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Prometheus estimates a quantile from the bounds of its bucket, so even a long
// wait needs a bucket whose bounds are close to it.
func TestCollector_showsAWaitOfSixMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		collector, registry := newCollector(t)
		queue := workqueue.New(workqueue.Options[watch.Key]{})
		work := func(context.Context, watch.Key) (workqueue.Result, error) { return workqueue.Result{}, nil }
		pool := observePool(collector, queue, work, workqueue.PoolOptions[watch.Key]{})

		queue.Add(watch.Key{Name: "a"})
		time.Sleep(6 * time.Minute)
		go pool.Run(t.Context())
		synctest.Wait()

		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}

		var classic, native float64 // the upper bounds of the buckets that have the wait
		for _, family := range families {
			if family.GetName() != "workqueue_queue_duration_seconds" {
				continue
			}
			h := family.GetMetric()[0].GetHistogram()
			for _, bucket := range slices.Backward(h.GetBucket()) {
				if bucket.GetCumulativeCount() == 1 {
					classic = bucket.GetUpperBound()
				}
			}
			for _, span := range h.GetPositiveSpan() {
				// The native bucket with index i ends at 2^(i * 2^-schema).
				native = math.Exp2(math.Ldexp(float64(span.GetOffset()), -int(h.GetSchema())))
			}
		}

		if classic != 1000 || native < 360 || native > 1.1*360 {
			t.Errorf("the wait is in the classic bucket up to %g s, and in the native one up to %g s",
				classic, native)
		}
	})
}

func TestCollector_neverLowersTheAdds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		collector, registry := newCollector(t)
		source := &fixedStatus{}
		opaque.Unwrap(collector).Attach(source)

		// The three queued keys vanish without a run, as after the loss of a Lease.
		for _, queue := range []workqueue.Stats{{Delivered: 2, Queued: 3}, {Delivered: 2}} {
			source.queue = queue
			expect(t, registry, "workqueue_adds_total", `workqueue_adds_total{controller="x",name="x"} 5`)
		}
	})
}

type fixedStatus struct {
	telemetry.Controller
	queue workqueue.Stats
}

func (f *fixedStatus) Status() telemetry.Status { return telemetry.Status{Name: "x", Queue: f.queue} }
