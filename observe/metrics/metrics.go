package metrics

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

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

	informers informerSeries

	// mu guards the fields below.
	mu          sync.Mutex
	controllers []*controller // their names are unique, except for those of caches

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

	// A cache has no series under its name, and a fleet has a thousand caches.
	sameName := func(other *controller) bool { return other.name == added.name }
	for n := 2; !status.InformersOnly && slices.ContainsFunc(c.controllers, sameName); n++ {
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
	c.informers.recordFinalCounts(last.Informers)

	// A cache comes and goes with its cluster. The alert for a dead one must end when
	// that is removed, even if it was the last.
	if last.InformersOnly {
		last.Informers = nil
	}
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
