package harkctrl

import (
	"context"
	"time"

	clientqueue "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/controllerruntime/internal/stock"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/workqueue"
)

// updateInterval is that of the unfinished work in controller-runtime and client-go.
const updateInterval = 500 * time.Millisecond

// queueMetrics writes the metrics workqueue_… of one controller to the collectors that controller-runtime has registered.
type queueMetrics struct {
	adds, retries       clientqueue.CounterMetric
	waits, durations    clientqueue.HistogramMetric
	depth               *stock.Depth
	unfinished, longest clientqueue.SettableGaugeMetric

	shownAdds uint64 // the value that was last written; only updateUntilEnd uses it
}

func newQueueMetrics(name string, depth *stock.Depth) *queueMetrics {
	provider := stock.QueueMetrics()
	return &queueMetrics{
		adds:       provider.NewAddsMetric(name),
		retries:    provider.NewRetriesMetric(name),
		waits:      provider.NewLatencyMetric(name),
		durations:  provider.NewWorkDurationMetric(name),
		depth:      depth,
		unfinished: provider.NewUnfinishedWorkSecondsMetric(name),
		longest:    provider.NewLongestRunningProcessorSecondsMetric(name),
	}
}

// updateUntilEnd updates the gauges and the adds until ctx ends. Then it sets the gauges to 0, because a later controller may
// have the same name.
func (m *queueMetrics) updateUntilEnd(ctx context.Context, core *controller.Controller) {
	for sleep.For(ctx, updateInterval) == nil {
		queue, pool := core.WorkStats()
		for ; m.shownAdds < queue.Delivered+uint64(queue.Queued); m.shownAdds++ { // a key counts when it is due
			m.adds.Inc()
		}
		var total, longest time.Duration
		for _, r := range pool.Running {
			total += time.Since(r.Started)
			longest = max(longest, time.Since(r.Started))
		}
		m.setGauges(queue, total, longest)
	}
	m.setGauges(workqueue.Stats{}, 0, 0)
}

func (m *queueMetrics) setGauges(queue workqueue.Stats, unfinished, longest time.Duration) {
	m.depth.Set(queue)
	m.unfinished.Set(unfinished.Seconds())
	m.longest.Set(longest.Seconds())
}
