# Prometheus alert rules for controllers with the metrics of package observe/metrics, and for hark run --health. docs/operate/alerts.md explains them.
# So that one cause fires one alert, each rule joins the replicas of a job, and "unless" leaves out what follows from another alert.
# A process with several clusters has the series hark_cluster_…. Its alerts for informers name the cluster in the label host, and hide no others.
# They need a running process: keep your alerts on restarts and on up == 0.
groups:
- name: hark
  rules:
  # Between two failed writes of the Lease, a read may succeed and change the reason. If all informers fail, the server is unreachable.
  - alert: NobodyWorks
    expr: |
      sum by (namespace, job, name) (leader_election_master_status) == 0
        unless on (namespace, job, name) (
          hark_lease_status_reason{reason=~"NotSynced|NotStarted"}
            unless on (namespace, job, name) max_over_time(hark_lease_status_reason{reason=~"Forbidden|RequestFailed"}[2m])
        )
        unless on (namespace, job) (
          min by (namespace, job) (hark_informer_stale + hark_informer_failures) > 0
            unless on (namespace, job) hark_cluster_objects
        )
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: 'There is no leader: no process works with the Lease {{ $labels.name }}.'
      action: hark_lease_status_reason has the reason, and hark_lease_holder_info the last holder.
  - alert: StandbyCannotTakeOver
    expr: |
      count by (namespace, job, name) (hark_lease_status_reason{reason="Forbidden"})
        and on (namespace, job, name) leader_election_master_status == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} replicas may not use the Lease {{ $labels.name }}, so they cannot replace the leader.'
      action: hark_lease_status_reason names the replicas. Check their service account and its RBAC rules for Leases.
  # A cache is stale only after 40 s without a watch or 160 s of silence, so this rule does not wait any longer.
  - alert: InformerStale
    expr: |
      count by (namespace, job) (
        max by (namespace, job, informer) (hark_informer_stale unless on (namespace, job, instance) hark_cluster_objects) > 0
      )
        or max by (namespace, job, host) (hark_cluster_stale_informers) > 0
    labels: {severity: critical}
    annotations:
      summary: 'The caches of {{ $value }} kinds{{ with $labels.host }} of the cluster {{ . }}{{ end }} are stale in at least one replica. That replica does not see their changes.'
      action: '{{ if $labels.host }}hark_cluster_stale_informers{{ else }}hark_informer_stale{{ end }} names the replicas. Their logs and dashboards have the reason, such as a missing permission, a server that does not answer, an object that cannot be decoded, or a slow relist of many objects.'
  - alert: InformerFailing
    expr: |
      (
        count by (namespace, job) (
          max by (namespace, job, informer) (hark_informer_failures unless on (namespace, job, instance) hark_cluster_objects) > 0
        )
          unless on (namespace, job) (hark_informer_stale == 1 or hark_controller_synced == 0)
      ) or (
        max by (namespace, job, host) (hark_cluster_failing_informers) > 0
          unless on (namespace, job, host) hark_cluster_stale_informers > 0
      )
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'No changes of {{ $value }} kinds{{ with $labels.host }} of the cluster {{ . }}{{ end }} arrive, because their requests fail.'
      action: The log has the kinds and the reason.
  - alert: ControllerNotSynced
    expr: |
      count by (namespace, job) (min by (namespace, job, controller) (hark_controller_synced) == 0)
        unless on (namespace, job) (
          hark_informer_stale == 1
            and on (namespace, job) min by (namespace, job) (hark_informer_stale + hark_informer_failures) > 0
            unless on (namespace, job) hark_cluster_objects
        )
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: '{{ $value }} controllers have not started in at least one replica: a first list is missing.'
      action: hark_controller_synced names the controllers and replicas. Their logs and /readyz say what is missing, such as a permission or a CRD.
  - alert: ControllerStuck
    expr: sum by (namespace, job, controller) (hark_stuck_reconciles) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: 'Controller {{ $labels.controller }} has {{ $value }} reconciles that do not return.'
      action: Its log and its dashboard have the objects and the stacks. Each one blocks a worker. If the work is just that slow, set a Timeout above it.
  # controller-runtime's queue does not tell how long a key has waited, so the second part asks whether one of its
  # priorities is ever empty. It leaves out programs without Hark, and a standby that fills its queue to warm up.
  - alert: ControllerBacklog
    expr: |
      count by (namespace, job, controller) (
        (
          hark_oldest_queued_seconds > 300
          or (
            min_over_time(workqueue_depth[5m]) > 0 and workqueue_depth offset 5m > 0
              and on (namespace, job, instance) hark_informer_objects
              and on (namespace, job, instance, controller) max_over_time(controller_runtime_active_workers[5m]) > 0
              unless on (namespace, job, instance, controller) hark_oldest_queued_seconds
          )
        ) unless on (namespace, job, instance, controller) hark_stuck_reconciles > 0
      )
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'The queue of controller {{ $labels.controller }} has not been empty for 10 minutes.'
      action: workqueue_depth shows whether it shrinks, and the dashboard who causes the load. Raise the number of workers. If only the priority -100 stays, harkctrl.NewQueue ends its starvation.
  - alert: ControllerWaitingKeys
    expr: |
      sum by (namespace, job, controller) (hark_waiting_keys) > 0
        unless on (namespace, job) (hark_informer_stale == 1 unless on (namespace, job) hark_cluster_objects)
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} objects of controller {{ $labels.controller }} wait for a cache or the API server.'
      action: The dashboard says what each one waits for.
  - alert: ControllerFailingKeys
    expr: max by (namespace, job, controller) (hark_oldest_failing_seconds) > 600
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'Controller {{ $labels.controller }} has failed to reconcile an object for {{ $value | humanizeDuration }}.'
      action: Its log and its dashboard have the objects and the errors.
  - alert: ControllerParkedKeys
    expr: sum by (namespace, job, controller) (hark_parked_keys) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: 'Controller {{ $labels.controller }} has given up on {{ $value }} objects until they change.'
      action: Fix the objects, or fix the controller and restart it.
  - alert: ControllerHotLoop
    expr: sum by (namespace, job, controller) (hark_looping_keys) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'Controller {{ $labels.controller }} reconciles {{ $value }} objects again and again because of its own writes.'
      action: Its log and its dashboard name the field. Write only what differs.
  - alert: ControllerFight
    expr: sum by (namespace, job, controller) (hark_fights) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'Another writer keeps undoing {{ $value }} changes of controller {{ $labels.controller }}.'
      action: Its log and its dashboard name the field and the writer. Let only one of them manage it.
  - alert: ControllerMissingObjects
    expr: sum by (namespace, job, controller) (hark_missing_object_keys) > 0
    for: 15m
    labels: {severity: info}
    annotations:
      summary: '{{ $value }} objects of controller {{ $labels.controller }} refer to one that is not in the cache.'
      action: The dashboard lists them. If these references are optional, drop this rule.
