// Package metrics exports the state of controllers to Prometheus.
//
// Put the result of [New] into
// [github.com/gocampus/hark.ManagerOptions.Observers]. [CountRequests] adds the
// requests of a client.
//
// The names, labels, types and buckets of these metrics are those of
// controller-runtime, so existing dashboards and alerts keep working.
// https://github.com/gocampus/hark/blob/main/docs/start/from-controller-runtime.md
// lists the few differences. In a registry that has these names already, the
// metrics get the prefix "hark_":
//
//	controller_runtime_reconcile_total{controller,result}   result: success, error, requeue_after, requeue
//	controller_runtime_reconcile_errors_total{controller}
//	controller_runtime_terminal_reconcile_errors_total{controller}
//	controller_runtime_reconcile_panics_total{controller}
//	controller_runtime_reconcile_timeouts_total{controller}
//	controller_runtime_reconcile_time_seconds{controller}
//	controller_runtime_max_concurrent_reconciles{controller}
//	controller_runtime_active_workers{controller}
//	workqueue_depth{name,controller,priority}               priority: -100 for routine work (first list, resync, polling), otherwise 0
//	workqueue_adds_total{name,controller}
//	workqueue_retries_total{name,controller}
//	workqueue_queue_duration_seconds{name,controller}
//	workqueue_work_duration_seconds{name,controller}
//	workqueue_unfinished_work_seconds{name,controller}
//	workqueue_longest_running_processor_seconds{name,controller}
//	leader_election_master_status{name}
//	rest_client_requests_total{code,method,host}
//
// The classic buckets of the reconcile time end at 60 s. Those of the queue are
// powers of ten up to 1,000 s, so a quantile is coarse: the p99 of waits of 6
// minutes is 991 s. If Prometheus scrapes native histograms, it is within 10 %
// at any length. grafana.json works with both. Boards that ask for …_bucket,
// such as kubebuilder's, then need always_scrape_classic_histograms.
//
// For the series process_… and go_…, add the collectors of
// github.com/prometheus/client_golang/prometheus/collectors to the registry.
//
// These metrics have no counterpart in controller-runtime. A key is an object
// in the work queue:
//
//	hark_controller_synced{controller}                 1 once the first lists are complete, and on a standby of harkctrl
//	hark_oldest_queued_seconds{controller}             how long the oldest queued key has waited
//	hark_parked_keys{controller}                       keys that are not retried any more
//	hark_failing_keys{controller}                      keys that have failed since their last success, and are not parked
//	hark_oldest_failing_seconds{controller}            how long the first of those has been failing
//	hark_waiting_keys{controller}                      keys that wait for a cache or the server; counted neither as reconciles nor as errors
//	hark_queued_keys{controller,class}                 class: change (also urgent keys), routine
//	hark_stuck_reconciles{controller}                  reconciles past their timeout, 5 minutes without one, or in a deadlock
//	hark_all_workers_busy_seconds{controller}          how long no worker has been free or has finished; 0 below 30 s
//	hark_missing_object_keys{controller}               keys whose Get of a kind of hark.Reads has found no object, unless they fail
//	hark_looping_keys{controller}                      keys that are slowed down for a hot loop
//	hark_fights{controller}                            changes that another writer keeps undoing
//	hark_informer_objects{informer}
//	hark_informer_events_total{informer}
//	hark_informer_relists_total{informer}
//	hark_informer_failures{informer}                   failed requests since the last event
//	hark_informer_stale{informer}                      1 once requests have failed for 40 s, or have been silent for 160 s
//	hark_informer_last_event_timestamp_seconds{informer}
//	hark_handler_pending_events{informer,handler}
//
// A controller with harkctrl.Wrap has no hark_waiting_keys, hark_looping_keys or
// hark_fights. It has hark_oldest_queued_seconds and hark_queued_keys only with
// harkctrl.NewQueue.
//
// Controllers with Replicas have leader_election_master_status and these
// metrics. All processes know all Leases:
//
//	hark_lease_holder_info{name,holder}                1 for the process that holds the Lease
//	hark_lease_acquired_timestamp_seconds{name}        when the holder took it
//	hark_lease_status_reason{name,reason}              why there is no leader, or why this process is about to stop leading
//
// The reasons are explained in
// https://github.com/gocampus/hark/blob/main/docs/operate/troubleshooting.md#there-is-no-leader.
//
// See https://book.kubebuilder.io/reference/metrics-reference for
// controller-runtime's metrics.
package metrics
