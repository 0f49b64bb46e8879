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
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// Options of a Collector. The zero value is ready to use.
type Options struct {
	// OmitStandard leaves out the metrics that have controller-runtime's names,
	// because the program reports them otherwise.
	OmitStandard bool
}

// Collector is an observe.Observer that exports metrics. It adds each reconcile
// to three histograms, and reads everything else from its controllers when
// Prometheus asks. It is safe for concurrent use.
type Collector struct {
	observer

	mu          sync.Mutex
	controllers []*controller
	stopped     bool // the only controller has stopped
}

// observer makes a Collector an observe.Observer.
type observer = opaque.Handle[telemetry.Observer]

type controller struct {
	name       string
	status     func() telemetry.Status
	reads      telemetry.ReadTracker // nil if it tracks none, or has stopped
	histograms histograms
	failures   failures

	mu   sync.Mutex
	adds uint64 // the highest result of countAdds
}

// countAdds counts a key when it is due, as controller-runtime does. The result
// never falls, although a key can leave the queue without a reconcile, because
// Prometheus would take that for a restart.
func (c *controller) countAdds(q *workqueue.Stats) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.adds = max(c.adds, q.Delivered+uint64(q.Queued))
	return c.adds
}

// New returns a collector without controllers, and registers its metrics. Add
// it to hark.ManagerOptions.Observers.
//
// If the registry has controller-runtime's metrics already, as that of a
// manager does, the collector's metrics with these names get the prefix
// "hark_". If it has a Collector already, New returns that one. The error is
// that of the registry.
func New(registry prometheus.Registerer, o Options) (*Collector, error) {
	c := &Collector{}
	c.observer = telemetry.Public(telemetry.ObserverFunc(c.attach))

	err := registry.Register(subset{c, ownMetrics})
	if existing := existingCollector(err); existing != nil {
		c = existing
	} else if err != nil {
		return nil, fmt.Errorf("metrics: %w", err)
	}

	if o.OmitStandard {
		return c, nil
	}
	if err := registerStandard(registry, subset{c, standardMetrics}); err != nil {
		return nil, err
	}
	return c, nil
}

// existingCollector returns the Collector that a registration has failed for,
// or nil.
func existingCollector(err error) *Collector {
	taken, _ := errors.AsType[prometheus.AlreadyRegisteredError](err)
	existing, _ := taken.ExistingCollector.(subset)
	return existing.of
}

// registerStandard registers metrics that have the names of controller-runtime,
// with a prefix if these are taken.
func registerStandard(registry prometheus.Registerer, metrics prometheus.Collector) error {
	var err error
	prefixed := prometheus.WrapRegistererWithPrefix("hark_", registry)
	for _, r := range []prometheus.Registerer{registry, prefixed} {
		err = r.Register(metrics)
		if err == nil || existingCollector(err) != nil {
			return nil
		}
	}
	return fmt.Errorf("metrics: %w", err)
}

// attach adds a controller. The second controller of one name has the
// label NAME-2. The metrics of a controller end when it stops. Those of the
// last controller stay until another one is attached.
func (c *Collector) attach(to telemetry.Controller) telemetry.Hooks {
	status := to.Status()
	name := sanitizeLabel(status.Name)
	added := &controller{name: name, status: to.Status}
	added.reads, _ = to.(telemetry.ReadTracker)

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		c.controllers = nil
		c.stopped = false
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
		},
		Changed: func(change telemetry.Cause) {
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

// remove drops a controller that has stopped. If it is the last one, its final
// status stays, without the references that would keep its caches in memory.
func (c *Collector) remove(stopped *controller) {
	last := stopped.status()
	added := stopped.countAdds(&last.Queue)
	for i := range last.Informers {
		last.Informers[i].All = nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.controllers) == 1 {
		c.stopped = true
		c.controllers = []*controller{{
			name:       stopped.name,
			status:     func() telemetry.Status { return last },
			histograms: stopped.histograms,
			adds:       added,
		}}
		return
	}
	c.controllers = slices.DeleteFunc(c.controllers, func(other *controller) bool {
		return other == stopped
	})
}

// sanitizeLabel returns a text as Prometheus accepts it.
func sanitizeLabel(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// metric describes a metric and its type.
type metric struct {
	*prometheus.Desc
	name string
	kind prometheus.ValueType
}

func newCounter(name, help string, labels ...string) metric {
	return metric{prometheus.NewDesc(name, help, labels, nil), name, prometheus.CounterValue}
}

func newGauge(name, help string, labels ...string) metric {
	return metric{prometheus.NewDesc(name, help, labels, nil), name, prometheus.GaugeValue}
}

var (
	reconciles = newCounter("controller_runtime_reconcile_total",
		"Total number of reconciliations per controller", "controller", "result")
	errorCount = newCounter("controller_runtime_reconcile_errors_total",
		"Total number of reconciliation errors per controller", "controller")
	terminal = newCounter("controller_runtime_terminal_reconcile_errors_total",
		"Total number of terminal reconciliation errors per controller", "controller")
	panics = newCounter("controller_runtime_reconcile_panics_total",
		"Total number of reconciliation panics per controller", "controller")
	timeouts = newCounter("controller_runtime_reconcile_timeouts_total",
		"Total number of reconciliation timeouts per controller", "controller")
	durations = newGauge("controller_runtime_reconcile_time_seconds",
		"Length of time per reconciliation per controller", "controller")
	workers = newGauge("controller_runtime_max_concurrent_reconciles",
		"Maximum number of concurrent reconciles per controller", "controller")
	active = newGauge("controller_runtime_active_workers",
		"Number of currently used workers per controller", "controller")

	depth = newGauge("workqueue_depth",
		"Current depth of workqueue by priority", "name", "controller", "priority")
	adds = newCounter("workqueue_adds_total",
		"Total number of adds handled by workqueue", "name", "controller")
	retries = newCounter("workqueue_retries_total",
		"Total number of retries handled by workqueue", "name", "controller")
	waits = newGauge("workqueue_queue_duration_seconds",
		"How long in seconds an item stays in workqueue before being requested", "name",
		"controller")
	works = newGauge("workqueue_work_duration_seconds",
		"How long in seconds processing an item from workqueue takes", "name", "controller")
	unfinished = newGauge("workqueue_unfinished_work_seconds",
		"How many seconds of work is in progress and not yet in work_duration", "name",
		"controller")
	longest = newGauge("workqueue_longest_running_processor_seconds",
		"How many seconds the longest running processor has been running", "name",
		"controller")

	synced = newGauge("hark_controller_synced",
		"Whether the controller waits for no first list", "controller")
	oldest = newGauge("hark_oldest_queued_seconds",
		"How long the oldest queued key has waited", "controller")
	parked = newGauge("hark_parked_keys",
		"Keys that are not retried until their object or a related one changes",
		"controller")
	failing = newGauge("hark_failing_keys",
		"Keys that have failed since their last success, and are not parked", "controller")
	waiting = newGauge("hark_waiting_keys",
		"Keys that wait for a cache or the API server, which is no failure", "controller")
	queued = newGauge("hark_queued_keys",
		"Queued keys by class; urgent ones count as changes", "controller", "class")
	stuck = newGauge("hark_stuck_reconciles",
		"Reconciles that run past their timeout, for 5 minutes without one, or in a deadlock",
		"controller")
	allBusy = newGauge("hark_all_workers_busy_seconds",
		"How long all workers have been busy without finishing, from 30 seconds on",
		"controller")
	missing = newGauge("hark_missing_object_keys",
		"Keys that have read an object which is not in the cache, and have not failed",
		"controller")
	failingFor = newGauge("hark_oldest_failing_seconds",
		"How long the key that has been failing longest has done so", "controller")
	looping = newGauge("hark_looping_keys",
		"Keys that are slowed down because each reconcile causes the next one", "controller")
	fights = newGauge("hark_fights",
		"Changes that a key keeps making because another writer keeps undoing them",
		"controller")

	objects = newGauge("hark_informer_objects", "Objects in the informer's store", "informer")
	events  = newCounter("hark_informer_events_total",
		"Events received from the API server", "informer")
	relists = newCounter("hark_informer_relists_total",
		"Complete lists after the first", "informer")
	watchFailures = newGauge("hark_informer_failures",
		"Failed requests since the last event", "informer")
	stale = newGauge("hark_informer_stale",
		"Whether requests have failed for 40 seconds, or have been silent for 160 seconds", "informer")
	lastEvent = newGauge("hark_informer_last_event_timestamp_seconds",
		"When the API server last sent anything", "informer")
	pending = newGauge("hark_handler_pending_events",
		"Events that wait for a handler", "informer", "handler")
)

// standardMetrics have the names of controller-runtime and client-go.
// ownMetrics are the others.
var (
	standardMetrics = []metric{
		reconciles, errorCount, terminal, panics, timeouts, durations, workers, active,
		depth, adds, retries, waits, works, unfinished, longest, master,
	}
	ownMetrics = []metric{
		synced, oldest, parked, failing, waiting, queued, stuck, allBusy, looping, fights,
		missing, failingFor,
		objects, events, relists, watchFailures, stale, lastEvent, pending,
		holder, acquired, reason,
	}
)

// subset is a prometheus.Collector for some of the metrics of a Collector.
type subset struct {
	of      *Collector
	metrics []metric
}

// Describe implements prometheus.Collector.
func (s subset) Describe(descriptions chan<- *prometheus.Desc) {
	for _, m := range s.metrics {
		descriptions <- m.Desc
	}
}

// Collect implements prometheus.Collector.
func (s subset) Collect(out chan<- prometheus.Metric) {
	s.of.collect(func(sample prometheus.Metric) {
		if slices.ContainsFunc(s.metrics, func(m metric) bool { return m.Desc == sample.Desc() }) {
			out <- sample
		}
	})
}

func sendMetric(out func(prometheus.Metric), m metric, value float64, labels ...string) {
	out(prometheus.MustNewConstMetric(m.Desc, m.kind, value, labels...))
}

// unixSeconds returns a time as Prometheus has it.
func unixSeconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }

// collect passes the current value of each metric to out.
func (c *Collector) collect(out func(prometheus.Metric)) {
	c.mu.Lock()
	controllers := slices.Clone(c.controllers)
	c.mu.Unlock()

	// Controllers share informers and Leases. Gather them by name first, so
	// that each series is sent only once.
	informers := map[string]informer.Status{}
	leases := map[string]membership.LeaseStatus{}
	for _, controller := range controllers {
		status := controller.status()
		if !status.InformersOnly {
			controller.collect(out, &status)
		}

		for _, i := range status.Informers {
			// If informers share a name, the last one is reported, but with the
			// worst failures of any of them.
			name := sanitizeLabel(i.Name)
			if i.IsMissingOptional() {
				i.Reflector.Failures = 0
			}
			i.Reflector.Failures = max(i.Reflector.Failures, informers[name].Reflector.Failures)
			i.Reflector.Stale = i.Reflector.Stale || informers[name].Reflector.Stale
			informers[name] = i.Status
		}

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

// The priorities that controller-runtime gives to changes, and to the objects
// of a first list or a resync.
const (
	changePriority  = "0"
	routinePriority = "-100"
)

func (c *controller) collect(out func(prometheus.Metric), status *telemetry.Status) {
	name := c.name
	w, q := &status.Counts, &status.Queue
	send := func(m metric, value float64, labels ...string) { sendMetric(out, m, value, labels...) }

	send(reconciles, float64(w.Succeeded), name, "success")
	send(reconciles, float64(w.Requeued), name, "requeue_after")
	// The remaining runs are those that have returned workqueue.ErrAgain.
	send(reconciles, float64(w.Runs-w.Succeeded-w.Requeued-w.Failures), name, "requeue")
	send(reconciles, float64(w.Failures), name, "error")
	send(errorCount, float64(w.Failures), name)
	send(terminal, float64(w.Parked), name)
	send(panics, float64(w.Panics), name)
	send(timeouts, float64(w.Timeouts), name)
	send(workers, float64(status.Workers), name)
	send(active, float64(len(status.Running)), name)
	out(c.histograms.durations)

	c.collectQueued(out, status)
	send(adds, float64(c.countAdds(q)), name, name)
	send(retries, float64(q.Retries+w.Requeued), name, name)
	out(c.histograms.works)

	now, sum, most := time.Now(), 0.0, 0.0
	for _, started := range status.Running {
		running := now.Sub(started).Seconds()
		sum += running
		most = max(most, running)
	}
	send(unfinished, sum, name, name)
	send(longest, most, name, name)

	send(synced, boolToFloat(status.Synced || status.AwaitsElection), name)
	send(failing, float64(q.Failing), name)
	send(parked, float64(q.Parked), name)
	send(stuck, float64(status.Stuck), name)

	busy := 0.0
	if !status.AllBusySince.IsZero() {
		busy = now.Sub(status.AllBusySince).Seconds()
	}
	send(allBusy, busy, name)

	var lacking map[watch.Key]telemetry.Read
	if c.reads != nil {
		lacking = c.reads.MissingObjects()
	}
	send(failingFor, c.failures.longest(q).Seconds(), name)
	send(missing, float64(c.failures.countOthers(lacking)), name)

	// What is not measured has no series, because 0 would say that all is well.
	if !status.ForeignQueue {
		out(c.histograms.waits)
		send(waiting, float64(q.Waiting), name)
		send(looping, float64(status.Looping), name)
		send(fights, float64(len(status.Fights)), name)
	}
}

// collectQueued reports as much about the queued keys as the queue tells.
func (c *controller) collectQueued(out func(prometheus.Metric), status *telemetry.Status) {
	q := &status.Queue
	if status.LengthOnly {
		sendMetric(out, depth, float64(q.Queued), c.name, c.name, "")
		return
	}

	changes, routine := float64(q.Queued-q.QueuedRoutine), float64(q.QueuedRoutine)
	sendMetric(out, depth, changes, c.name, c.name, changePriority)
	sendMetric(out, depth, routine, c.name, c.name, routinePriority)
	sendMetric(out, queued, changes, c.name, workqueue.Change.String())
	sendMetric(out, queued, routine, c.name, workqueue.Routine.String())

	waited := 0.0
	if !q.OldestQueued.IsZero() {
		waited = time.Since(q.OldestQueued).Seconds()
	}
	sendMetric(out, oldest, waited, c.name)
}

func collectInformer(out func(prometheus.Metric), name string, status informer.Status) {
	send := func(m metric, value float64, labels ...string) { sendMetric(out, m, value, labels...) }
	send(objects, float64(status.Objects), name)
	send(events, float64(status.Reflector.Counts.Events), name)
	send(relists, float64(status.Reflector.Counts.Relists), name)
	send(watchFailures, float64(status.Reflector.Failures), name)
	send(stale, boolToFloat(status.Reflector.Stale), name)
	if at := status.Reflector.LastEvent; !at.IsZero() {
		send(lastEvent, unixSeconds(at), name)
	}

	// Handlers with the same name share a series.
	byHandler := map[string]int{}
	for _, h := range status.Handlers {
		byHandler[sanitizeLabel(h.Name)] += h.Pending
	}
	for handler, n := range byHandler {
		send(pending, float64(n), name, handler)
	}
}

func boolToFloat(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
