package harkqueue

import (
	"sync"
	"time"

	"github.com/go-logr/logr"
	clientqueue "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/controllerruntime/internal/stock"
	"github.com/gocampus/hark/workqueue"
)

// updateInterval is that of the unfinished work in controller-runtime and client-go.
const updateInterval = 500 * time.Millisecond

// metrics writes to the collectors that controller-runtime has registered. It registers nothing.
type metrics[T comparable] struct {
	depth               *stock.Depth
	adds, retries       clientqueue.CounterMetric
	waits, durations    clientqueue.HistogramMetric
	unfinished, longest clientqueue.SettableGaugeMetric

	shownAdds uint64 // the value that was last written; only updateUntil's goroutine uses it

	mu      sync.Mutex
	started map[T]time.Time // of the items between Get and Done
}

func newMetrics[T comparable](name string, logger logr.Logger) *metrics[T] {
	provider := stock.QueueMetrics()
	return &metrics[T]{
		depth:      stock.NewDepthByPriority(name, logger),
		adds:       provider.NewAddsMetric(name),
		retries:    provider.NewRetriesMetric(name),
		waits:      provider.NewLatencyMetric(name),
		durations:  provider.NewWorkDurationMetric(name),
		unfinished: provider.NewUnfinishedWorkSecondsMetric(name),
		longest:    provider.NewLongestRunningProcessorSecondsMetric(name),
		started:    map[T]time.Time{},
	}
}

func (m *metrics[T]) begin(run workqueue.Attempt[T]) {
	m.waits.Observe(run.Waited.Seconds())
	m.mu.Lock()
	defer m.mu.Unlock()
	m.started[run.Item] = run.Started
}

func (m *metrics[T]) end(item T) {
	m.mu.Lock()
	started, ok := m.started[item]
	delete(m.started, item)
	m.mu.Unlock()
	if ok {
		m.durations.Observe(time.Since(started).Seconds())
	}
}

// updateUntil updates the metrics until stopped is closed. Then it sets the gauges to 0, because a later queue
// may have the same name.
func (m *metrics[T]) updateUntil(stopped <-chan struct{}, q *workqueue.Queue[T]) {
	ticker := time.NewTicker(updateInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			stats := q.Stats()
			m.countAdds(stats)
			m.depth.Set(stats)
			m.setUnfinished(m.unfinishedWork())
		case <-stopped:
			m.countAdds(q.Stats())
			m.depth.Set(workqueue.Stats{})
			m.setUnfinished(0, 0)
			return
		}
	}
}

// countAdds counts an item when it is due, as controller-runtime does.
func (m *metrics[T]) countAdds(stats workqueue.Stats) {
	for m.shownAdds < stats.Delivered+uint64(stats.Queued) {
		m.adds.Inc()
		m.shownAdds++
	}
}

func (m *metrics[T]) unfinishedWork() (total, longest time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, started := range m.started {
		running := time.Since(started)
		total += running
		longest = max(longest, running)
	}
	return total, longest
}

func (m *metrics[T]) setUnfinished(total, longest time.Duration) {
	m.unfinished.Set(total.Seconds())
	m.longest.Set(longest.Seconds())
}
