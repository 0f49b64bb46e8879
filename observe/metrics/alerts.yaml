# Prometheus alert rules for controllers with the metrics of package observe/metrics, and for hark run --health.
# Each "unless" keeps one cause from firing two alerts. docs/oncall.md explains them.
groups:
- name: hark
  rules:
  - alert: NobodyWorks
    expr: |
      sum by (name, namespace, job) (leader_election_master_status) == 0
        unless on (namespace, job) (hark_informer_stale == 1 or hark_controller_synced == 0)
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: 'There is no leader: no process works with the Lease {{ $labels.name }}.'
      action: hark_lease_status_reason has the reason, and hark_lease_holder_info the last holder.
  - alert: InformerStale
    expr: hark_informer_stale == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: 'The watch of {{ $labels.informer }} keeps failing. Objects that need this cache are not reconciled, unless the controller allows a stale one.'
      action: Its log and its dashboard have the reason, such as a missing permission. hark_waiting_keys counts the objects.
  - alert: InformerFailing
    expr: |
      (hark_informer_failures > 0 unless hark_informer_stale == 1)
        unless on (job, instance) hark_controller_synced == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'No changes of {{ $labels.informer }} arrive: {{ $value }} requests in a row have failed.'
      action: Its log has the reason.
  - alert: ControllerNotSynced
    expr: hark_controller_synced == 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: 'Controller {{ $labels.controller }} has not started: a first list is missing.'
      action: Its log and /readyz say what is missing, such as a permission or a CRD.
  - alert: ControllerStuck
    expr: hark_stuck_reconciles > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: 'Controller {{ $labels.controller }} has {{ $value }} reconciles that do not return.'
      action: Its log and its dashboard have the objects and the stacks. Each one blocks a worker. If the work is just that slow, set a Timeout above it.
  - alert: ControllerBacklog
    expr: hark_oldest_queued_seconds > 300 unless hark_stuck_reconciles > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'An object has waited for a worker of controller {{ $labels.controller }} for {{ $value | humanizeDuration }}.'
      action: The dashboard says whether it is catching up, and which namespace and writer cause the load. Otherwise raise the number of workers.
  - alert: ControllerWaitingKeys
    expr: hark_waiting_keys > 0 unless on (job, instance) hark_informer_stale == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} objects of controller {{ $labels.controller }} wait for a cache or the API server.'
      action: The dashboard says what each one waits for.
  - alert: ControllerFailingKeys
    expr: hark_failing_keys > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: 'Controller {{ $labels.controller }} keeps failing to reconcile {{ $value }} objects.'
      action: Its log and its dashboard have the errors.
  - alert: ControllerParkedKeys
    expr: hark_parked_keys > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: 'Controller {{ $labels.controller }} has given up on {{ $value }} objects until they change.'
      action: Fix the objects, or fix the controller and restart it.
  - alert: ControllerHotLoop
    expr: hark_looping_keys > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'Controller {{ $labels.controller }} reconciles {{ $value }} objects again and again because of its own writes.'
      action: Its log and its dashboard name the field. Write only what differs.
  - alert: ControllerFight
    expr: hark_fights > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'Another writer keeps undoing {{ $value }} changes of controller {{ $labels.controller }}.'
      action: Its log and its dashboard name the field and the writer. Let only one of them manage it.
  - alert: ControllerMissingObjects
    expr: hark_missing_object_keys > 0 unless (hark_failing_keys > 0 or hark_parked_keys > 0)
    for: 15m
    labels: {severity: info}
    annotations:
      summary: '{{ $value }} objects of controller {{ $labels.controller }} refer to one that does not exist.'
      action: The dashboard lists them. If these references are optional, drop this rule.
