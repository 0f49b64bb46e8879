// Package stock reaches the parts of controller-runtime that its API offers only indirectly.
package stock

import (
	"fmt"
	"reflect"
	"runtime"

	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
)

// StripsManagedFields recognizes cache.TransformStripManagedFields by its place in the source.
// Inlining gives each use of it another address and name.
func StripsManagedFields(transform toolscache.TransformFunc) bool {
	position := func(f toolscache.TransformFunc) string {
		pc := reflect.ValueOf(f).Pointer()
		return fmt.Sprintln(runtime.FuncForPC(pc).FileLine(pc))
	}
	return transform != nil && position(transform) == position(cache.TransformStripManagedFields())
}

// QueueMetrics returns the provider of the metrics workqueue_…, which is the default of an option. A queue without a
// name has no series.
func QueueMetrics() workqueue.MetricsProvider {
	var options *priorityqueue.Opts[int]
	priorityqueue.New("", func(o *priorityqueue.Opts[int]) { options = o }).ShutDown()
	return options.MetricProvider
}
