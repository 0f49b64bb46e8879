package harkctrl

import (
	"context"
	"time"

	clientqueue "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/controllerruntime/internal/stock"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/sleep"
)

// updateInterval is that of the unfinished work in controller-runtime and client-go.
const updateInterval = 500 * time.Millisecond

// queueMetrics writes the metrics workqueue_… of one controller to the collectors that controller-runtime has registered.
type queueMetrics struct {
	adds, retries       clientqueue.CounterMetric
	waits, durations    clientqueue.HistogramMetric
	depth               clientqueue.GaugeMetric
	unfinished, longest clientqueue.SettableGaugeMetric

	// These are the values that were last written. Only updateUntilEnd uses them.
	shownAdds  uint64
	shownDepth int
}

func newQueueMetrics(name string) *queueMetrics {
	provider := stock.QueueMetrics()
	return &queueMetrics{
		adds:       provider.NewAddsMetric(name),
		retries:    provider.NewRetriesMetric(name),
		waits:      provider.NewLatencyMetric(name),
		durations:  provider.NewWorkDurationMetric(name),
		depth:      provider.NewDepthMetric(name),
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
		m.setGauges(queue.Queued, total, longest)
	}
	m.setGauges(0, 0, 0)
}

func (m *queueMetrics) setGauges(depth int, unfinished, longest time.Duration) {
	for range depth - m.shownDepth {
		m.depth.Inc()
	}
	for range m.shownDepth - depth {
		m.depth.Dec()
	}
	m.shownDepth = depth
	m.unfinished.Set(unfinished.Seconds())
	m.longest.Set(longest.Seconds())
}
