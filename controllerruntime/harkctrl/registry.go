package harkctrl

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	_ "sigs.k8s.io/controller-runtime/pkg/controller" // registers the metrics
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
)

// The observers and the checks of a Wrapper need to know a manager's
// controllers and their workers. A manager has no method for that, so this
// package reads controller-runtime's own ("stock") metrics. The help texts and
// labels below must equal the originals, or findMetric does not find them.
var (
	stockReconciles = findMetric("controller_runtime_reconcile_total",
		"Total number of reconciliations per controller", "controller", "result")
	stockFailures = findMetric("controller_runtime_reconcile_errors_total",
		"Total number of reconciliation errors per controller", "controller")
	stockWorkers = findMetric("controller_runtime_max_concurrent_reconciles",
		"Maximum number of concurrent reconciles per controller", "controller")
)

// stockMetric holds one collector of controller-runtime in a registry of its
// own. Gathering controller-runtime's whole registry would also run the user's
// collectors, and Hark's.
type stockMetric struct{ registry *prometheus.Registry }

// findMetric finds a collector that controller-runtime has registered but does
// not export. It tries to register a twin with the same name, help and labels.
// The registry refuses that with an AlreadyRegisteredError, which holds the
// original. If there is no such collector, the result has no series.
func findMetric(name, help string, labels ...string) stockMetric {
	m := stockMetric{prometheus.NewRegistry()}
	twin := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
	err := ctrlmetrics.Registry.Register(twin)
	if err == nil {
		// controller-runtime has no such metric, so the twin was accepted.
		ctrlmetrics.Registry.Unregister(twin)
	}

	if taken, isFound := errors.AsType[prometheus.AlreadyRegisteredError](err); isFound {
		m.registry.MustRegister(taken.ExistingCollector)
	}
	return m
}

// byController returns the value of the metric for each controller, by name,
// summed over any other labels.
func (m stockMetric) byController() map[string]int {
	sums := map[string]int{}
	families, _ := m.registry.Gather() // a vector never fails
	for _, family := range families {
		for _, series := range family.GetMetric() {
			// Labels are sorted by name, so "controller" is the first.
			name := series.GetLabel()[0].GetValue()

			// A series is either a counter or a gauge, and the other value is 0.
			sums[name] += int(series.GetCounter().GetValue() + series.GetGauge().GetValue())
		}
	}
	return sums
}
