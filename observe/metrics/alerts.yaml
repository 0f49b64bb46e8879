# Prometheus alert rules for controllers with the metrics of package observe/metrics, and for hark run --health.
groups:
- name: hark
  rules:
  - alert: ControllerNotSynced
    expr: hark_controller_synced == 0
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: 'Controller {{ $labels.controller }} has not started: a first list is missing.'
      action: Its log and /readyz say what is missing, such as a permission.
  - alert: ControllerBehind
    expr: hark_oldest_queued_seconds > 300
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'A key of controller {{ $labels.controller }} has waited for {{ $value | humanizeDuration }}.'
      action: The dashboard says which namespace and which writer cause the load. Otherwise raise the number of workers.
  - alert: ControllerStuck
    expr: hark_stuck_reconciles > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'Controller {{ $labels.controller }} has {{ $value }} reconciles that do not return.'
      action: Its log and its dashboard have the key and the stack. Each one blocks a worker until it returns.
  - alert: ControllerFailing
    expr: |
      sum by (controller, job) (rate(controller_runtime_reconcile_errors_total[15m]))
        > 0.5 * sum by (controller, job) (rate(controller_runtime_reconcile_total[15m]))
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: 'More than half of the runs of controller {{ $labels.controller }} fail.'
      action: Its log has the errors.
  - alert: ControllerParkedKeys
    expr: hark_parked_keys > 0
    for: 15m
    labels: {severity: info}
    annotations:
      summary: 'Controller {{ $labels.controller }} has parked {{ $value }} keys until their objects change.'
      action: Fix the objects, or fix the controller and restart it.
  - alert: InformerFailing
    expr: hark_informer_failures > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'No changes of {{ $labels.informer }} arrive: {{ $value }} requests in a row have failed.'
      action: Its log has the reason, such as a missing permission.
  - alert: InformerStale
    expr: hark_informer_stale == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: 'The cache of {{ $labels.informer }} is stale. Keys that need it wait, unless the controller allows a stale cache.'
      action: Its log and its dashboard have the reason, such as a revoked permission. hark_waiting_keys counts the keys.
  - alert: NobodyWorks
    expr: sum by (name, namespace, job) (leader_election_master_status) == 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: 'No process works with the Lease {{ $labels.name }}.'
      action: hark_lease_status_reason has the reason, and hark_lease_holder_info the last holder.
