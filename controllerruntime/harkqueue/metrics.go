package harkqueue

import (
	"reflect"
	"sync"
	"time"

	"github.com/go-logr/logr"
	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/gocampus/hark/controllerruntime/internal/stock"
	"github.com/gocampus/hark/workqueue"
)

// updateInterval is that of the unfinished work in controller-runtime and client-go.
const updateInterval = 500 * time.Millisecond

// metrics writes to the collectors that controller-runtime has registered. It registers nothing.
type metrics[T comparable] struct {
	depth               depthMetric // nil if controller-runtime has none
	adds, retries       clientqueue.CounterMetric
	waits, durations    clientqueue.HistogramMetric
	unfinished, longest clientqueue.SettableGaugeMetric

	// These are the values that update has last written. Only updateUntil's goroutine uses them.
	shownAdds  uint64
	shownDepth map[int]int // by priority

	mu      sync.Mutex
	started map[T]time.Time // of the items between Get and Done
}

// depthMetric is workqueue_depth, with the label priority.
type depthMetric interface {
	Inc(priority int)
	Dec(priority int)
}

func newMetrics[T comparable](name string, logger logr.Logger) *metrics[T] {
	provider := stock.QueueMetrics()
	m := &metrics[T]{
		adds:       provider.NewAddsMetric(name),
		retries:    provider.NewRetriesMetric(name),
		waits:      provider.NewLatencyMetric(name),
		durations:  provider.NewWorkDurationMetric(name),
		unfinished: provider.NewUnfinishedWorkSecondsMetric(name),
		longest:    provider.NewLongestRunningProcessorSecondsMetric(name),
		shownDepth: map[int]int{},
		started:    map[T]time.Time{},
	}
	// The method's result has an internal type, so no interface can name the method.
	if method := reflect.ValueOf(provider).MethodByName("NewDepthMetricWithPriority"); method.IsValid() {
		m.depth, _ = reflect.TypeAssert[depthMetric](method.Call([]reflect.Value{reflect.ValueOf(name)})[0])
	}
	if m.depth == nil {
		logger.Error(nil, "workqueue_depth is not reported with this version of controller-runtime")
	}
	return m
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
			m.setDepth(handler.LowPriority, stats.QueuedRoutine)
			m.setDepth(0, stats.Queued-stats.QueuedRoutine)
			m.setUnfinished(m.unfinishedWork())
		case <-stopped:
			m.countAdds(q.Stats())
			m.setDepth(handler.LowPriority, 0)
			m.setDepth(0, 0)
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

func (m *metrics[T]) setDepth(priority, depth int) {
	if m.depth == nil {
		return
	}
	for range depth - m.shownDepth[priority] {
		m.depth.Inc(priority)
	}
	for range m.shownDepth[priority] - depth {
		m.depth.Dec(priority)
	}
	m.shownDepth[priority] = depth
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
