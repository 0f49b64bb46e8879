package stock

import (
	"reflect"

	"github.com/go-logr/logr"
	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/gocampus/hark/workqueue"
)

// Depth writes workqueue_depth of one queue to controller-runtime's collector. It is not safe for concurrent use.
type Depth struct {
	gauge priorityGauge
	shown map[int]int // what was last written, by priority
}

type priorityGauge interface {
	Inc(priority int)
	Dec(priority int)
}

// plainGauge adds all priorities up, in the series whose label priority is empty.
type plainGauge struct{ gauge clientqueue.GaugeMetric }

func (g plainGauge) Inc(int) { g.gauge.Inc() }
func (g plainGauge) Dec(int) { g.gauge.Dec() }

// NewDepth returns a depth with an empty label priority, as controller-runtime has it for client-go's queue.
func NewDepth(name string) *Depth {
	return &Depth{gauge: plainGauge{QueueMetrics().NewDepthMetric(name)}, shown: map[int]int{}}
}

// NewDepthByPriority returns a depth with the series of controller-runtime's priority queue. If this version of
// controller-runtime has none, it logs that and returns the result of NewDepth.
func NewDepthByPriority(name string, logger logr.Logger) *Depth {
	// The method's result has an internal type, so no interface can name the method.
	if method := reflect.ValueOf(QueueMetrics()).MethodByName("NewDepthMetricWithPriority"); method.IsValid() {
		if gauge, ok := reflect.TypeAssert[priorityGauge](method.Call([]reflect.Value{reflect.ValueOf(name)})[0]); ok {
			return &Depth{gauge: gauge, shown: map[int]int{}}
		}
	}
	logger.Error(nil, "workqueue_depth has an empty label priority with this version of controller-runtime")
	return NewDepth(name)
}

// Set writes the numbers of queued items. Routine work has the priority handler.LowPriority, and all other work has 0.
func (d *Depth) Set(stats workqueue.Stats) {
	d.setPriority(handler.LowPriority, stats.QueuedRoutine)
	d.setPriority(0, stats.Queued-stats.QueuedRoutine)
}

func (d *Depth) setPriority(priority, depth int) {
	if _, exists := d.shown[priority]; !exists { // so that the series exists, although no item has waited at a call
		d.gauge.Inc(priority)
		d.gauge.Dec(priority)
	}
	for range depth - d.shown[priority] {
		d.gauge.Inc(priority)
	}
	for range d.shown[priority] - depth {
		d.gauge.Dec(priority)
	}
	d.shown[priority] = depth
}
