package metrics

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// Options configure a Collector. The zero value is ready to use.
type Options struct {
	// OmitStandard leaves out the metrics that have controller-runtime's names.
	// Set it if something else in the program already reports them for these
	// controllers.
	OmitStandard bool
}

// Collector is an observe.Observer that exports metrics. It adds each reconcile
// to three histograms, and reads everything else from its controllers when
// Prometheus asks. It is safe for concurrent use.
type Collector struct {
	observer

	// A registry cannot tell that it has a standardCollector already.
	standardOnce sync.Once
	standardErr  error

	// mu guards the fields below.
	mu          sync.Mutex
	controllers []*controller // their names are unique

	// allStopped is set if no controller runs any more. controllers then holds
	// only the final values of the one that stopped last: see remove.
	allStopped bool
}

// observer makes a Collector an observe.Observer: see package opaque.
type observer = opaque.Handle[telemetry.Observer]

// New returns a collector without controllers, and registers its metrics. Add
// it to hark.ManagerOptions.Observers.
//
// The registry may be that of controller-runtime, whose metrics then also get the
// series of Hark's controllers. The package comment says what happens if both have
// a controller of the same name. If the registry has a Collector already, New
// returns that one. The error is that of the registry.
func New(registry prometheus.Registerer, o Options) (*Collector, error) {
	c := &Collector{}
	c.observer = telemetry.Public(telemetry.ObserverFunc(c.attach))

	err := registry.Register(ownCollector{of: c})
	if existing, ok := existingCollector(err).(ownCollector); ok {
		c = existing.of
	} else if err != nil {
		return nil, fmt.Errorf("metrics: %w", err)
	}

	if o.OmitStandard {
		return c, nil
	}
	c.standardOnce.Do(func() { c.standardErr = registerStandard(registry, c) })
	if c.standardErr != nil {
		return nil, fmt.Errorf("metrics: %w", c.standardErr)
	}
	return c, nil
}

// existingCollector returns the collector that is already registered, if that
// is the reason for err, and otherwise nil.
func existingCollector(err error) prometheus.Collector {
	taken, _ := errors.AsType[prometheus.AlreadyRegisteredError](err)
	return taken.ExistingCollector
}

// attach adds a controller, and returns the hooks that feed its metrics. If
// another controller has the same name, the new one is labelled NAME-2, NAME-3
// and so on, because Prometheus rejects duplicate series.
func (c *Collector) attach(to telemetry.Controller) telemetry.Hooks {
	status := to.Status()
	name := sanitizeLabel(status.Name)
	added := &controller{name: name, status: to.Status}
	added.reads, _ = to.(telemetry.ReadTracker) // optional

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.allStopped {
		c.controllers = nil
		c.allStopped = false
	}

	sameName := func(other *controller) bool { return other.name == added.name }
	for n := 2; slices.ContainsFunc(c.controllers, sameName); n++ {
		added.name = name + "-" + strconv.Itoa(n)
	}
	added.histograms = newHistograms(added.name)
	c.controllers = append(c.controllers, added)

	return telemetry.Hooks{
		Started: added.histograms.observeStart,
		Ended: func(ctx context.Context, r *telemetry.Reconcile) {
			added.histograms.observeEnd(ctx, r)
			added.failures.observeEnd(r)

			// A parked key without an object may never be reconciled again, and no
			// deletion will come to remove it either. A cleanup still has its object.
			if r.Outcome == workqueue.Parked && r.Last == nil {
				if _, exists := to.Object(r.Item); !exists {
					added.failures.forgetDeleted(r.Item)
				}
			}
		},
		Changed: func(change telemetry.Cause) {
			// This is for controller-runtime, whose predicates can drop a deletion. Under
			// hark.Manager status has no kind yet, so nothing matches, but there each
			// deletion is reconciled.
			if change.Type == watch.EventDeleted && change.Kind.GVK == status.Kind.GVK {
				added.failures.forgetDeleted(change.Key)
			}
		},
		Run: func(ctx context.Context) {
			<-ctx.Done()
			c.remove(added)
		},
	}
}

// remove drops the series of a controller that has stopped.
//
// If no other controller is left, the final values stay until another one is
// attached, so that a scrape after the stop still finds them. They are kept in
// a copy, without the references that would keep the controller's caches in
// memory.
func (c *Collector) remove(stopped *controller) {
	last := stopped.status()
	totalAdds := stopped.updateAdds(&last.Queue)
	for i := range last.Informers {
		last.Informers[i].All = nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.controllers) == 1 {
		c.allStopped = true
		c.controllers = []*controller{{
			name:       stopped.name,
			status:     func() telemetry.Status { return last },
			histograms: stopped.histograms,
			adds:       totalAdds,
		}}
		return
	}
	c.controllers = slices.DeleteFunc(c.controllers, func(other *controller) bool {
		return other == stopped
	})
}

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
	all := func(*telemetry.Status) bool { return true }
	o.of.collect(all, func(series prometheus.Metric) {
		if slices.ContainsFunc(ownMetrics, func(m metric) bool { return m.Desc == series.Desc() }) {
			out <- series
		}
	})
}

// sink receives the series of one scrape.
type sink func(prometheus.Metric)

// send passes on one value of a counter or a gauge.
func (out sink) send(m metric, value float64, labels ...string) {
	out(prometheus.MustNewConstMetric(m.Desc, m.valueType, value, labels...))
}

// unixSeconds returns t as a Prometheus timestamp.
func unixSeconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }

// collect passes the current value of each metric to out. Of the series of
// controllers, it passes only those for which isWanted returns true.
func (c *Collector) collect(isWanted func(*telemetry.Status) bool, out sink) {
	c.mu.Lock()
	controllers := slices.Clone(c.controllers)
	c.mu.Unlock()

	// Controllers share informers and Leases. Gather them by name first, so
	// that each series is sent only once.
	informers := map[string]informer.Status{}
	leases := map[string]membership.LeaseStatus{}
	for _, ctrl := range controllers {
		status := ctrl.status()
		if !status.InformersOnly && isWanted(&status) {
			ctrl.collect(out, &status)
		}

		for _, i := range status.Informers {
			mergeInformer(informers, i)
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

	for name, status := range informers {
		collectInformer(out, name, status)
	}
	collectLeases(out, leases)
}

// mergeInformer adds an informer to byName. If several share a name, the last one
// is reported, but with the worst failures of any of them.
func mergeInformer(byName map[string]informer.Status, i telemetry.Informer) {
	name := sanitizeLabel(i.Name)
	if i.IsMissingOptional() {
		// Requests for an optional kind fail until its CRD is installed, which is
		// no reason for an alert.
		i.Reflector.Failures = 0
	}
	i.Reflector.Failures = max(i.Reflector.Failures, byName[name].Reflector.Failures)
	i.Reflector.Stale = i.Reflector.Stale || byName[name].Reflector.Stale
	byName[name] = i.Status
}

// collectInformer reports the series of an informer and its handlers.
func collectInformer(out sink, name string, status informer.Status) {
	out.send(objects, float64(status.Objects), name)
	out.send(events, float64(status.Reflector.Counts.Events), name)
	out.send(relists, float64(status.Reflector.Counts.Relists), name)
	out.send(watchFailures, float64(status.Reflector.Failures), name)
	out.send(stale, boolToFloat(status.Reflector.Stale), name)
	if at := status.Reflector.LastEvent; !at.IsZero() {
		out.send(lastEvent, unixSeconds(at), name)
	}

	// Handlers with the same name share a series.
	byHandler := map[string]int{}
	for _, h := range status.Handlers {
		byHandler[sanitizeLabel(h.Name)] += h.Pending
	}
	for handler, n := range byHandler {
		out.send(pendingEvents, float64(n), name, handler)
	}
}

func boolToFloat(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
