package metrics

import (
	"cmp"
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/gocampus/hark/internal/telemetry"
)

// This file exports standardMetrics in a registry that may have their names already.
// controller-runtime registers them as soon as it is imported, even if it runs nothing.

// prefix marks a standard metric that cannot have its own name.
const prefix = "hark_"

// standardCollector is the prometheus.Collector for standardMetrics. It describes none
// of them, because only such an unchecked collector may add series to the metric of
// another. A duplicate series would fail the whole scrape, so it looks at the others
// first.
type standardCollector struct {
	of *Collector

	// These do not change after registerStandard.
	others       []prometheus.Collector // those with which it shares a name
	metrics      map[*prometheus.Desc]metric
	incompatible map[*prometheus.Desc]bool // another has the name, with other labels or help

	// warned has a key for each subject whose clash has been logged.
	warned sync.Map
}

// registerStandard adds the standard metrics of c to a registry.
func registerStandard(registry prometheus.Registerer, c *Collector) error {
	s := &standardCollector{
		of:           c,
		metrics:      map[*prometheus.Desc]metric{},
		incompatible: map[*prometheus.Desc]bool{},
	}

	for _, m := range standardMetrics {
		s.metrics[m.Desc] = m

		err := registry.Register(reservation{m.Desc})
		if other := existingCollector(err); other != nil {
			s.others = append(s.others, other)
		} else if err != nil {
			if err := registry.Register(reservation{m.prefixed}); err != nil {
				return err
			}
			s.incompatible[m.Desc] = true
			slog.Warn("The registry has a different metric of this name, so Hark's gets the prefix "+prefix,
				"metric", m.name, "hint", "give Hark a registry of its own to keep the name")
		}
	}
	return registry.Register(s)
}

// reservation is a prometheus.Collector without series. It keeps a name from being
// registered later. If the name is registered already, the registry's error reveals by
// whom.
type reservation struct{ desc *prometheus.Desc }

// Describe implements prometheus.Collector.
func (r reservation) Describe(descriptions chan<- *prometheus.Desc) { descriptions <- r.desc }

// Collect implements prometheus.Collector.
func (reservation) Collect(chan<- prometheus.Metric) {}

// Describe implements prometheus.Collector.
func (*standardCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *standardCollector) Collect(out chan<- prometheus.Metric) {
	taken := s.subjectsOfOthers()

	// controller-runtime itself reports the controllers that it runs.
	isWanted := func(status *telemetry.Status) bool { return !status.ForeignQueue || len(s.others) == 0 }

	s.of.collect(isWanted, func(series prometheus.Metric) {
		m, isStandard := s.metrics[series.Desc()]
		if !isStandard {
			return
		}

		about := subjectOf(series)
		if taken[about] {
			s.warnOnce(about)
		}
		if taken[about] || s.incompatible[m.Desc] {
			series = renamed{Metric: series, desc: m.prefixed}
		}
		out <- series
	})
}

// subjectsOfOthers returns what the other collectors have series for. That can change
// at any time, because controller-runtime creates them when a controller starts.
func (s *standardCollector) subjectsOfOthers() map[subject]bool {
	all := make(chan prometheus.Metric)
	go func() {
		defer close(all)
		for _, other := range s.others {
			other.Collect(all)
		}
	}()

	subjects := map[subject]bool{}
	for series := range all {
		subjects[subjectOf(series)] = true
	}
	return subjects
}

// warnOnce logs that the series of a subject get the prefix, unless it has done so before.
func (s *standardCollector) warnOnce(about subject) {
	if _, isKnown := s.warned.LoadOrStore(about, struct{}{}); isKnown {
		return
	}
	slog.Warn("The registry already has series for a controller or Lease of this name, "+
		"so Hark's standard metrics for it get the prefix "+prefix,
		"name", cmp.Or(about.controller, about.lease), "hint", "rename one of the two")
}

// A subject is what a series of a standard metric is about. One of its fields is set.
type subject struct{ controller, lease string }

func subjectOf(series prometheus.Metric) subject {
	var written dto.Metric
	_ = series.Write(&written) // the registry reports the error

	var lease string
	for _, label := range written.GetLabel() {
		switch label.GetName() {
		case "controller":
			return subject{controller: label.GetValue()}
		case "name":
			lease = label.GetValue()
		}
	}
	return subject{lease: lease}
}

// renamed is a series under another name.
type renamed struct {
	prometheus.Metric
	desc *prometheus.Desc
}

// Desc implements prometheus.Metric.
func (r renamed) Desc() *prometheus.Desc { return r.desc }
