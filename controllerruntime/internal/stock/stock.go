// Package stock reaches the parts of controller-runtime that its API offers only indirectly.
package stock

import (
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
)

// QueueMetrics returns the provider of the metrics workqueue_…, which is the default of an option. A queue without a
// name has no series.
func QueueMetrics() workqueue.MetricsProvider {
	var options *priorityqueue.Opts[int]
	priorityqueue.New("", func(o *priorityqueue.Opts[int]) { options = o }).ShutDown()
	return options.MetricProvider
}
