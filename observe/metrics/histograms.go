package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gocampus/hark/internal/telemetry"
)

// The bounds of controller-runtime's buckets, in seconds. Queries name them in
// the label "le", so they must be equal to the last digit.
var (
	queueBuckets     = prometheus.ExponentialBuckets(1e-8, 10, 12)
	reconcileBuckets = []float64{
		0.005, 0.01, 0.025, 0.05,
		0.1, 0.15, 0.2, 0.25, 0.3, 0.35, 0.4, 0.45,
		0.5, 0.6, 0.7, 0.8, 0.9,
		1, 1.25, 1.5, 1.75,
		2, 2.5, 3, 3.5, 4, 4.5,
		5, 6, 7, 8, 9,
		10, 15, 20, 25,
		30, 40, 50, 60,
	}
)

// histogram is the series of one controller in a metric.
type histogram struct {
	prometheus.Histogram
	of metric
}

// newHistogram returns a histogram that has both classic buckets and those of a
// native histogram, with the same settings as in controller-runtime.
func newHistogram(of metric, buckets []float64, labels prometheus.Labels) histogram {
	return histogram{of: of, Histogram: prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:                            of.name,
		ConstLabels:                     labels,
		Buckets:                         buckets,
		NativeHistogramBucketFactor:     1.1,
		NativeHistogramMaxBucketNumber:  100,
		NativeHistogramMinResetDuration: time.Hour,
	})}
}

// Desc implements prometheus.Metric. It returns the description that the
// Collector has registered, because the series are selected by comparing
// these pointers. The embedded Histogram has a description of its
// own, which would not match.
func (h histogram) Desc() *prometheus.Desc { return h.of.Desc }

// histograms holds the histograms of one controller.
type histograms struct {
	// queueDuration is how long a key was queued before a worker took it.
	queueDuration histogram

	// workDuration is how long the worker was then busy with the key.
	workDuration histogram

	// reconcileTime is like workDuration, but leaves out the reconciles that were
	// skipped or had to wait for a cache, as the counts of reconciles do.
	reconcileTime histogram
}

func newHistograms(name string) histograms {
	queueLabels := prometheus.Labels{"name": name, "controller": name}
	controllerLabels := prometheus.Labels{"controller": name}
	return histograms{
		queueDuration: newHistogram(queueDuration, queueBuckets, queueLabels),
		workDuration:  newHistogram(workDuration, queueBuckets, queueLabels),
		reconcileTime: newHistogram(reconcileTime, reconcileBuckets, controllerLabels),
	}
}

// observeStart is the Started hook. It records how long the key was queued.
func (h *histograms) observeStart(ctx context.Context, r *telemetry.Reconcile) context.Context {
	h.queueDuration.Observe(r.Waited.Seconds())
	return ctx
}

// observeEnd records how long a reconcile took.
func (h *histograms) observeEnd(_ context.Context, r *telemetry.Reconcile) {
	h.workDuration.Observe(r.Duration.Seconds())
	if r.IsCounted() {
		h.reconcileTime.Observe(r.Duration.Seconds())
	}
}
