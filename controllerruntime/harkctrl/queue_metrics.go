package harkctrl

import (
	"reflect"
	"sync"
	"time"

	"github.com/go-logr/logr"
	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/gocampus/hark/internal/workqueue"
)

// updateInterval is how often the gauges are updated. controller-runtime and
// client-go update their unfinished work at the same interval.
const updateInterval = 500 * time.Millisecond

// queueMetrics reports the metrics of a queue from NewQueue, through the
// collectors that controller-runtime has registered. It cannot register its
// own, because the names workqueue_… are taken, and users' dashboards and
// alerts expect those names.
//
// The provider of these collectors is in an internal package, which is why
// stockMetricsProvider and newDepthGauge have to reach it indirectly.
type queueMetrics[T comparable] struct {
	depth      priorityGauge                   // workqueue_depth
	adds       clientqueue.CounterMetric       // workqueue_adds_total
	retries    clientqueue.CounterMetric       // workqueue_retries_total
	waits      clientqueue.HistogramMetric     // workqueue_queue_duration_seconds
	durations  clientqueue.HistogramMetric     // workqueue_work_duration_seconds
	unfinished clientqueue.SettableGaugeMetric // workqueue_unfinished_work_seconds
	longest    clientqueue.SettableGaugeMetric // workqueue_longest_running_processor_seconds

	// adds and depth can only be moved in steps of one, and cannot be read. These
	// fields hold what this queue has reported to them so far, so that an update
	// can apply the difference. Only the goroutine of updateUntil uses them.
	reportedAdds   uint64
	reportedDepths map[int]int // by priority

	// mu guards started.
	mu      sync.Mutex
	started map[T]time.Time // when each item was handed out, until its Done
}

func newQueueMetrics[T comparable](name string, logger logr.Logger) *queueMetrics[T] {
	provider := stockMetricsProvider()
	return &queueMetrics[T]{
		depth:          newDepthGauge(provider, name, logger),
		adds:           provider.NewAddsMetric(name),
		retries:        provider.NewRetriesMetric(name),
		waits:          provider.NewLatencyMetric(name),
		durations:      provider.NewWorkDurationMetric(name),
		unfinished:     provider.NewUnfinishedWorkSecondsMetric(name),
		longest:        provider.NewLongestRunningProcessorSecondsMetric(name),
		reportedDepths: map[int]int{},
		started:        map[T]time.Time{},
	}
}

// begin records that a worker has taken an item.
func (m *queueMetrics[T]) begin(attempt workqueue.Attempt[T]) {
	m.waits.Observe(attempt.Waited.Seconds())

	m.mu.Lock()
	defer m.mu.Unlock()
	m.started[attempt.Item] = attempt.Started
}

// end records that a worker is done with an item.
func (m *queueMetrics[T]) end(item T) {
	m.mu.Lock()
	started, ok := m.started[item]
	delete(m.started, item)
	m.mu.Unlock()

	if ok {
		m.durations.Observe(time.Since(started).Seconds())
	}
}

// updateUntil updates the metrics until stopped is closed. Then it sets the
// gauges to 0, because a later queue may have the same name.
func (m *queueMetrics[T]) updateUntil(stopped <-chan struct{}, q *workqueue.Queue[T]) {
	ticker := time.NewTicker(updateInterval)
	defer ticker.Stop()

	for {
		select {
		case <-ticker.C:
			stats := q.Stats()
			m.countAdds(stats)
			m.setDepths(stats)
			m.setUnfinished(m.unfinishedWork())
		case <-stopped:
			m.countAdds(q.Stats())
			m.setDepths(workqueue.Stats{})
			m.setUnfinished(0, 0)
			return
		}
	}
}

// countAdds brings the counter of adds up to date. As in controller-runtime, an
// item counts once it is due, so the total is the items that were delivered
// plus those that wait for a worker.
func (m *queueMetrics[T]) countAdds(stats workqueue.Stats) {
	for m.reportedAdds < stats.Delivered+uint64(stats.Queued) {
		m.adds.Inc()
		m.reportedAdds++
	}
}

// unfinishedWork returns the sum and the maximum of the times for which workers
// have been holding their current items.
func (m *queueMetrics[T]) unfinishedWork() (total, longest time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, started := range m.started {
		running := time.Since(started)
		total += running
		longest = max(longest, running)
	}
	return total, longest
}

func (m *queueMetrics[T]) setUnfinished(total, longest time.Duration) {
	m.unfinished.Set(total.Seconds())
	m.longest.Set(longest.Seconds())
}

// setDepths writes the numbers of queued items. Routine work has the priority
// handler.LowPriority, and all other work has 0.
func (m *queueMetrics[T]) setDepths(stats workqueue.Stats) {
	m.setDepth(handler.LowPriority, stats.QueuedRoutine)
	m.setDepth(0, stats.Queued-stats.QueuedRoutine)
}

// setDepth sets the series of one priority.
func (m *queueMetrics[T]) setDepth(priority, depth int) {
	// Create the series, even if no item is ever waiting at the time of an update.
	if _, exists := m.reportedDepths[priority]; !exists {
		m.depth.Inc(priority)
		m.depth.Dec(priority)
	}

	// The gauge has no Set method, so it is moved step by step. At most one of
	// these loops runs.
	for range depth - m.reportedDepths[priority] {
		m.depth.Inc(priority)
	}
	for range m.reportedDepths[priority] - depth {
		m.depth.Dec(priority)
	}
	m.reportedDepths[priority] = depth
}

// stockMetricsProvider returns controller-runtime's provider, which its API
// offers only as the default of an option.
func stockMetricsProvider() clientqueue.MetricsProvider {
	var options *priorityqueue.Opts[int]

	// New fills in the defaults after it has applied the options, so the pointer
	// is kept until then. A queue without a name leaves no series behind.
	priorityqueue.New("", func(o *priorityqueue.Opts[int]) { options = o }).ShutDown()
	return options.MetricProvider
}

// priorityGauge is the metric workqueue_depth, with a series for each priority.
type priorityGauge interface {
	Inc(priority int)
	Dec(priority int)
}

// plainGauge is the fallback for a provider without priorities. It counts the
// items of all priorities in one series, in which the label "priority" is
// empty.
type plainGauge struct{ gauge clientqueue.GaugeMetric }

func (g plainGauge) Inc(int) { g.gauge.Inc() }
func (g plainGauge) Dec(int) { g.gauge.Dec() }

// newDepthGauge returns the depth gauge of a queue. If the provider has none
// with priorities, it logs that and returns a plainGauge.
func newDepthGauge(
	provider clientqueue.MetricsProvider, name string, logger logr.Logger,
) priorityGauge {
	// The method's result has an internal type, so no interface can name the
	// method.
	method := reflect.ValueOf(provider).MethodByName("NewDepthMetricWithPriority")
	if method.IsValid() {
		results := method.Call([]reflect.Value{reflect.ValueOf(name)})
		if gauge, ok := reflect.TypeAssert[priorityGauge](results[0]); ok {
			return gauge
		}
	}

	logger.Error(nil,
		"with this version of controller-runtime, the label 'priority' of workqueue_depth is empty",
		"hint", "remove that label from your queries")
	return plainGauge{provider.NewDepthMetric(name)}
}
