// Package metrics exports the state of controllers to Prometheus.
//
// Create a [Collector] with [New], and add it to
// [github.com/gocampus/hark.ManagerOptions.Observers]. To count a client's
// requests to the API server as well, use [CountRequests].
//
// # Metrics shared with controller-runtime
//
// The following metrics have the same names, labels, types and buckets as in
// controller-runtime, so existing dashboards and alerts keep working. That also
// holds in controller-runtime's own registry, where the series of both stand side by
// side.
//
//	controller_runtime_reconcile_total{controller,result}
//	    result: success, error, requeue_after, requeue
//	controller_runtime_reconcile_errors_total{controller}
//	controller_runtime_terminal_reconcile_errors_total{controller}
//	controller_runtime_reconcile_panics_total{controller}
//	controller_runtime_reconcile_timeouts_total{controller}
//	controller_runtime_reconcile_time_seconds{controller}
//	controller_runtime_max_concurrent_reconciles{controller}
//	controller_runtime_active_workers{controller}
//	workqueue_depth{name,controller,priority}
//	    priority: -100 for routine work (first list, resync, polling),
//	    otherwise 0
//	workqueue_adds_total{name,controller}
//	workqueue_retries_total{name,controller}
//	workqueue_queue_duration_seconds{name,controller}
//	workqueue_work_duration_seconds{name,controller}
//	workqueue_unfinished_work_seconds{name,controller}
//	workqueue_longest_running_processor_seconds{name,controller}
//	leader_election_master_status{name}
//	rest_client_requests_total{code,method,host}
//
// If the registry has series for another controller or Lease of the same name, those
// of Hark get the prefix "hark_". So does a metric whose name the registry has with
// other labels or another help text. In both cases, slog's default logger gets a
// warning.
//
// With classic histograms, the largest bucket for the reconcile time is 60 s.
// The queue's buckets are powers of ten up to 1,000 s, so quantiles are
// imprecise: if every object waits for 6 minutes, the p99 is reported as 991 s.
// With native histograms, quantiles are accurate to within 10%. The Grafana
// dashboard in grafana.json works with both. If you scrape native histograms
// and have dashboards that query the *_bucket series, as kubebuilder's do, set
// always_scrape_classic_histograms in Prometheus.
//
// # Differences from controller-runtime
//
// A controller is named after its kind in lower case, as in controller-runtime,
// and the metrics of leader election have the name in replicas.Options.Name. With
// hark.Manager, these series differ:
//
//   - For process_… and go_…, add the collectors of
//     github.com/prometheus/client_golang/prometheus/collectors to the registry.
//     "hark run --health" always exports them.
//   - certwatcher_… and the metrics of webhooks are missing, because Hark has no
//     webhook server.
//   - controller_runtime_… and workqueue_… exist from the start, with the value 0,
//     even on a standby. So identify the leader by leader_election_master_status,
//     and not by the presence of these series.
//   - rest_client_requests_total needs [CountRequests]. Its counts differ because
//     the requests do. For example, Hark creates no Event when it becomes the leader.
//   - The result "requeue" stays at 0, because Hark has no Result.Requeue. With
//     "hark run", it counts how often the program asks for a retry.
//   - controller_runtime_terminal_reconcile_errors_total also counts the objects
//     that reach QueueOptions.MaxTries.
//
// An operator on harkctrl differs only in the additional metrics below, and in the
// counts of rest_client_requests_total.
//
// # Additional metrics
//
// These metrics have no counterpart in controller-runtime. A key is an object
// in the work queue, and a standby is a replica that is not the leader:
//
//	hark_controller_synced{controller}
//	    1 once the first lists are complete; also 1 on a standby that waits
//	    for controller-runtime's leader election
//	hark_oldest_queued_seconds{controller}
//	    how long the oldest queued key has waited
//	hark_parked_keys{controller}
//	    keys that have failed, and are not retried until their object or a
//	    related one changes
//	hark_failing_keys{controller}
//	    keys that have failed since their last success, and are not parked
//	hark_oldest_failing_seconds{controller}
//	    the longest time for which one of these keys has been failing
//	hark_waiting_keys{controller}
//	    keys that wait for a cache or the server; counted neither as
//	    reconciles nor as errors
//	hark_queued_keys{controller,class}
//	    class: routine for a first list, a resync or polling, and change for
//	    all other keys
//	hark_stuck_reconciles{controller}
//	    reconciles that have outlasted their timeout, or at least 5 minutes
//	    if they have none, or that are in a deadlock
//	hark_all_workers_busy_seconds{controller}
//	    how long no worker has been free or has finished; 0 below 30 s
//	hark_missing_object_keys{controller}
//	    keys whose reconcile has not failed, but has tried to Get an object
//	    that does not exist; only for the kinds of hark.Reads
//	hark_looping_keys{controller}
//	    keys that are slowed down because each reconcile triggers the next
//	hark_fights{controller}
//	    changes that another writer keeps undoing
//	hark_informer_objects{informer}
//	hark_informer_events_total{informer}
//	hark_informer_relists_total{informer}
//	hark_informer_failures{informer}
//	    failed requests since the last event
//	hark_informer_stale{informer}
//	    1 once requests have failed for 40 s, or have been silent for 160 s
//	hark_informer_last_event_timestamp_seconds{informer}
//	hark_handler_pending_events{informer,handler}
//
// A controller with harkctrl.Wrap has no hark_waiting_keys, hark_looping_keys or
// hark_fights. It has hark_oldest_queued_seconds and hark_queued_keys only with
// harkctrl.NewQueue.
//
// With leader election or shards, Hark also exports
// leader_election_master_status and the following metrics. Every replica
// reports all Leases, including those that it does not hold:
//
//	hark_lease_holder_info{name,holder}
//	    1 for the process that holds the Lease
//	hark_lease_acquired_timestamp_seconds{name}
//	    when the holder took it
//	hark_lease_status_reason{name,reason}
//	    why there is no leader, or why this process is about to stop leading
//
// The reasons are explained in
// https://github.com/gocampus/hark/blob/main/docs/operate/troubleshooting.md#there-is-no-leader.
//
// # Several clusters and caches
//
// Informers with the same label share their series, which then have the sum of their
// objects and counts, and the worst of their failures, staleness and last events. A
// counter does not fall when one of them stops.
//
// While a Collector observes more than one cluster, each also has these series. The
// label host is the address and path of the cluster's API server:
//
//	hark_cluster_objects{host}
//	hark_cluster_failing_informers{host}
//	    informers with failed requests since their last event
//	hark_cluster_stale_informers{host}
//
// Namespaces and selectors may differ from one cluster to the next. So an informer that
// has any then gets a label without them, such as "selected pods (v1)", and keeps
// it until it stops.
//
// See https://book.kubebuilder.io/reference/metrics-reference for
// controller-runtime's metrics.
package metrics
