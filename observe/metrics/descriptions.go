package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
)

// metric describes one of the metrics that a Collector exports. The package
// comment lists them for users. Those of Leases are in replicas.go.
//
// The help texts call an object in the work queue a "key".
type metric struct {
	*prometheus.Desc
	name      string               // a Desc does not reveal it
	valueType prometheus.ValueType // unused for a histogram

	// prefixed stands in for the Desc of a standard metric where its name is taken.
	prefixed *prometheus.Desc
}

func newMetric(valueType prometheus.ValueType, name, help string, labels []string) metric {
	return metric{
		Desc:      prometheus.NewDesc(name, help, labels, nil),
		name:      name,
		valueType: valueType,
		prefixed:  prometheus.NewDesc(prefix+name, help, labels, nil),
	}
}

func newCounter(name, help string, labels ...string) metric {
	return newMetric(prometheus.CounterValue, name, help, labels)
}

func newGauge(name, help string, labels ...string) metric {
	return newMetric(prometheus.GaugeValue, name, help, labels)
}

// describeHistogram returns a metric whose series come from newHistogram.
func describeHistogram(name, help string, labels ...string) metric {
	return newMetric(prometheus.UntypedValue, name, help, labels)
}

// controller-runtime's metrics of a controller.
var (
	reconciles = newCounter("controller_runtime_reconcile_total",
		"Total number of reconciliations per controller", "controller", "result")
	errorCount = newCounter("controller_runtime_reconcile_errors_total",
		"Total number of reconciliation errors per controller", "controller")
	terminalErrors = newCounter("controller_runtime_terminal_reconcile_errors_total",
		"Total number of terminal reconciliation errors per controller", "controller")
	panics = newCounter("controller_runtime_reconcile_panics_total",
		"Total number of reconciliation panics per controller", "controller")
	timeouts = newCounter("controller_runtime_reconcile_timeouts_total",
		"Total number of reconciliation timeouts per controller", "controller")
	reconcileTime = describeHistogram("controller_runtime_reconcile_time_seconds",
		"Length of time per reconciliation per controller", "controller")
	workers = newGauge("controller_runtime_max_concurrent_reconciles",
		"Maximum number of concurrent reconciles per controller", "controller")
	activeWorkers = newGauge("controller_runtime_active_workers",
		"Number of currently used workers per controller", "controller")
)

// controller-runtime's metrics of a workqueue. The labels "name" and
// "controller" both hold the name of the controller.
var (
	depth = newGauge("workqueue_depth",
		"Current depth of workqueue by workqueue and priority", "name", "controller", "priority")
	adds = newCounter("workqueue_adds_total",
		"Total number of adds handled by workqueue", "name", "controller")
	retries = newCounter("workqueue_retries_total",
		"Total number of items added to the workqueue with a non-zero delay "+
			"(rate-limited requeues, explicit RequeueAfter or AddAfter calls)",
		"name", "controller")
	queueDuration = describeHistogram("workqueue_queue_duration_seconds",
		"How long in seconds an item stays in workqueue before being requested",
		"name", "controller")
	workDuration = describeHistogram("workqueue_work_duration_seconds",
		"How long in seconds processing an item from workqueue takes.", "name", "controller")
	unfinishedWork = newGauge("workqueue_unfinished_work_seconds",
		"How many seconds of work has been done that is in progress and hasn't been observed by "+
			"work_duration. Large values indicate stuck threads. One can deduce the number of "+
			"stuck threads by observing the rate at which this increases.",
		"name", "controller")
	longestRunning = newGauge("workqueue_longest_running_processor_seconds",
		"How many seconds has the longest running processor for workqueue been running.",
		"name", "controller")
)

// Hark's own metrics of a controller.
var (
	synced = newGauge("hark_controller_synced",
		"Whether the controller waits for no first list", "controller")
	oldestQueued = newGauge("hark_oldest_queued_seconds",
		"How long the oldest queued key has waited", "controller")
	parkedKeys = newGauge("hark_parked_keys",
		"Keys that are not retried until their object or a related one changes",
		"controller")
	failingKeys = newGauge("hark_failing_keys",
		"Keys that have failed since their last success, and are not parked", "controller")
	waitingKeys = newGauge("hark_waiting_keys",
		"Keys that wait for a cache or the API server, which is no failure", "controller")
	queuedKeys = newGauge("hark_queued_keys",
		"Queued keys by class; urgent ones count as changes", "controller", "class")
	stuck = newGauge("hark_stuck_reconciles",
		"Reconciles that run past their timeout, for 5 minutes without one, or in a deadlock",
		"controller")
	allBusy = newGauge("hark_all_workers_busy_seconds",
		"How long all workers have been busy without finishing, from 30 seconds on",
		"controller")
	missingObjectKeys = newGauge("hark_missing_object_keys",
		"Keys that have read an object which is not in the cache, and have not failed",
		"controller")
	oldestFailing = newGauge("hark_oldest_failing_seconds",
		"How long the key that has been failing longest has done so", "controller")
	loopingKeys = newGauge("hark_looping_keys",
		"Keys that are slowed down because each reconcile causes the next one", "controller")
	fights = newGauge("hark_fights",
		"Changes that a key keeps making because another writer keeps undoing them",
		"controller")
)

// Hark's own metrics of an informer.
var (
	objects = newGauge("hark_informer_objects", "Objects in the informer's store", "informer")
	events  = newCounter("hark_informer_events_total",
		"Events received from the API server", "informer")
	relists = newCounter("hark_informer_relists_total",
		"Complete lists after the first", "informer")
	watchFailures = newGauge("hark_informer_failures",
		"Failed requests since the last event", "informer")
	stale = newGauge("hark_informer_stale",
		"Whether requests have failed for 40 seconds, or have been silent for 160 seconds",
		"informer")
	lastEvent = newGauge("hark_informer_last_event_timestamp_seconds",
		"When the API server last sent anything", "informer")
	pendingEvents = newGauge("hark_handler_pending_events",
		"Events that wait for a handler", "informer", "handler")
)

// Hark's own metrics of a cluster, which exist only while there are several.
var (
	clusterObjects = newGauge("hark_cluster_objects",
		"Objects in the stores of the cluster's informers", "host")
	clusterFailing = newGauge("hark_cluster_failing_informers",
		"Informers of the cluster with failed requests since their last event", "host")
	clusterStale = newGauge("hark_cluster_stale_informers",
		"Informers of the cluster whose caches are stale", "host")
)

// standardMetrics have the names of controller-runtime and client-go, and
// ownMetrics are the others. A new metric must be added to one of these lists,
// because all other series are dropped.
//
// The help texts and labels of standardMetrics must equal controller-runtime's to the
// letter, or a registry cannot hold the series of both under one name.
var (
	standardMetrics = []metric{
		reconciles, errorCount, terminalErrors, panics, timeouts, reconcileTime,
		workers, activeWorkers,
		depth, adds, retries, queueDuration, workDuration, unfinishedWork, longestRunning,
		leaderStatus,
	}
	ownMetrics = []metric{
		synced, oldestQueued, parkedKeys, failingKeys, waitingKeys, queuedKeys,
		stuck, allBusy, loopingKeys, fights, missingObjectKeys, oldestFailing,
		objects, events, relists, watchFailures, stale, lastEvent, pendingEvents,
		clusterObjects, clusterFailing, clusterStale,
		leaseHolder, leaseAcquired, leaseReason,
	}
)
