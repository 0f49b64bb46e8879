package metrics

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/telemetry"
)

// This file answers a scrape: it asks each controller for its status, and passes
// the parts on to the files that turn them into series.

// sanitizeLabel replaces invalid UTF-8, which Prometheus rejects in a label.
func sanitizeLabel(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// ownCollector is the prometheus.Collector for ownMetrics.
type ownCollector struct{ of *Collector }

// Describe implements prometheus.Collector.
func (ownCollector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, m := range ownMetrics {
		descriptions <- m.Desc
	}
}

// Collect implements prometheus.Collector.
func (o ownCollector) Collect(out chan<- prometheus.Metric) {
	own := func(series prometheus.Metric) {
		if slices.ContainsFunc(ownMetrics, func(m metric) bool { return m.Desc == series.Desc() }) {
			out <- series
		}
	}
	all := func(*telemetry.Status) bool { return true }
	o.of.informers.collect(own, func() []telemetry.Status { return o.of.collect(all, own) })
}

// sink receives the series of one scrape.
type sink func(prometheus.Metric)

// send passes on one value of a counter or a gauge.
func (out sink) send(m metric, value float64, labels ...string) {
	out(prometheus.MustNewConstMetric(m.Desc, m.valueType, value, labels...))
}

// unixSeconds returns t as a Prometheus timestamp.
func unixSeconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }

// collect passes the series of controllers and Leases to out, and returns the status
// of each controller. It leaves out the series of a controller unless isWanted returns
// true.
func (c *Collector) collect(
	isWanted func(*telemetry.Status) bool, out sink,
) (statuses []telemetry.Status) {
	c.mu.Lock()
	controllers := slices.Clone(c.controllers)
	c.mu.Unlock()

	// Controllers share Leases. Gather them by name first, so that each series is
	// sent only once.
	leases := map[string]membership.LeaseStatus{}
	for _, ctrl := range controllers {
		status := ctrl.status()
		statuses = append(statuses, status)
		if !status.InformersOnly && isWanted(&status) {
			ctrl.collect(out, &status)
		}

		// Each controller reports whether it works under the Lease, and one may
		// still be updating its caches while another already works. Prefer the
		// status of one that works.
		for _, l := range status.Replicas.Leases {
			if name := sanitizeLabel(l.Lease); !leases[name].Working {
				leases[name] = l
			}
		}
	}

	collectLeases(out, leases)
	return statuses
}

func boolToFloat(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
