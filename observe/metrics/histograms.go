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
// Collector has registered, by which subset.Collect selects the series. That of
// the embedded Histogram is another one, with constant labels.
func (h histogram) Desc() *prometheus.Desc { return h.of.Desc }

// histograms holds the histograms of one controller. waits and works observe
// every key that leaves the queue. durations leaves out the reconciles that
// were skipped or had to wait for a cache.
type histograms struct{ waits, works, durations histogram }

func newHistograms(name string) histograms {
	queue := prometheus.Labels{"name": name, "controller": name}
	return histograms{
		waits:     newHistogram(waits, queueBuckets, queue),
		works:     newHistogram(works, queueBuckets, queue),
		durations: newHistogram(durations, reconcileBuckets, prometheus.Labels{"controller": name}),
	}
}

// observeStart is the Started hook. It records how long the key was queued.
func (h *histograms) observeStart(ctx context.Context, r *telemetry.Reconcile) context.Context {
	h.waits.Observe(r.Waited.Seconds())
	return ctx
}

// observeEnd records how long a reconcile took.
func (h *histograms) observeEnd(_ context.Context, r *telemetry.Reconcile) {
	h.works.Observe(r.Duration.Seconds())
	if r.IsCounted() {
		h.durations.Observe(r.Duration.Seconds())
	}
}
