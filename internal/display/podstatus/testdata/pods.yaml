# What "kubectl get pods" shows of a pod: READY, STATUS, RESTARTS. The conformance
# suite creates these pods on a real API server and compares its table. A case that is
# "deleted" has a finalizer, so that it stays.
- name: new
  want: 0/1 Pending 0
  spec: {containers: [{name: web}]}
  status: {phase: Pending}
- name: scheduling-gated
  want: 0/1 SchedulingGated 0
  spec: {schedulingGates: [{name: example.com/quota}], containers: [{name: web}]}
  status: {phase: Pending, conditions: [{type: PodScheduled, status: "False", reason: SchedulingGated}]}
- name: unschedulable
  want: 0/1 Pending 0
  spec: {containers: [{name: web}]}
  status: {phase: Pending, conditions: [{type: PodScheduled, status: "False", reason: Unschedulable}]}
- name: creating
  want: 0/2 ContainerCreating 0
  spec: {containers: [{name: web}, {name: log}]}
  status:
    phase: Pending
    containerStatuses:
    - {name: web, state: {waiting: {reason: ContainerCreating}}}
    - {name: log, state: {waiting: {reason: ContainerCreating}}}
- name: running
  want: 1/1 Running 0
  spec: {containers: [{name: web}]}
  status: {phase: Running, containerStatuses: [{name: web, ready: true, state: {running: {}}}]}
- name: running-not-ready
  want: 0/1 Running 2
  spec: {containers: [{name: web}]}
  status: {phase: Running, containerStatuses: [{name: web, restartCount: 2, state: {running: {}}}]}
- name: image-missing
  want: 1/2 ImagePullBackOff 1
  spec: {containers: [{name: web}, {name: log}]}
  status:
    phase: Pending
    containerStatuses:
    - {name: web, ready: true, restartCount: 1, state: {running: {}}}
    - {name: log, state: {waiting: {reason: ImagePullBackOff}}}
- name: crash-loop
  want: 0/1 CrashLoopBackOff 5
  spec: {containers: [{name: web}]}
  status:
    phase: Running
    containerStatuses:
    - name: web
      restartCount: 5
      state: {waiting: {reason: CrashLoopBackOff}}
      lastState: {terminated: {exitCode: 137, reason: OOMKilled}}
- name: first-container-counts
  want: 0/2 CrashLoopBackOff 3
  spec: {containers: [{name: web}, {name: log}]}
  status:
    phase: Running
    containerStatuses:
    - {name: web, restartCount: 1, state: {waiting: {reason: CrashLoopBackOff}}}
    - {name: log, restartCount: 2, state: {terminated: {exitCode: 1, reason: Error}}}
- name: waiting-without-a-reason
  want: 0/1 Running 0
  spec: {containers: [{name: web}]}
  status: {phase: Running, containerStatuses: [{name: web, state: {waiting: {}}}]}
- name: out-of-memory
  want: 0/1 OOMKilled 0
  spec: {containers: [{name: web}]}
  status: {phase: Running, containerStatuses: [{name: web, state: {terminated: {exitCode: 137, reason: OOMKilled}}}]}
- name: exit-code
  want: 0/1 ExitCode:1 0
  spec: {containers: [{name: web}]}
  status: {phase: Running, containerStatuses: [{name: web, state: {terminated: {exitCode: 1}}}]}
- name: signal
  want: 0/1 Signal:9 0
  spec: {containers: [{name: web}]}
  status: {phase: Running, containerStatuses: [{name: web, state: {terminated: {exitCode: 137, signal: 9}}}]}
- name: completed
  want: 0/1 Completed 0
  spec: {containers: [{name: web}]}
  status: {phase: Succeeded, containerStatuses: [{name: web, state: {terminated: {exitCode: 0, reason: Completed}}}]}
- name: one-completed-one-runs
  want: 1/2 NotReady 0
  spec: {containers: [{name: web}, {name: log}]}
  status:
    phase: Running
    containerStatuses:
    - {name: web, state: {terminated: {exitCode: 0, reason: Completed}}}
    - {name: log, ready: true, state: {running: {}}}
- name: one-completed-pod-ready
  want: 1/2 Running 0
  spec: {containers: [{name: web}, {name: log}]}
  status:
    phase: Running
    conditions: [{type: Ready, status: "True"}]
    containerStatuses:
    - {name: web, state: {terminated: {exitCode: 0, reason: Completed}}}
    - {name: log, ready: true, state: {running: {}}}
- name: one-completed-two-failed
  want: 0/3 OOMKilled 0
  spec: {containers: [{name: web}, {name: log}, {name: proxy}]}
  status:
    phase: Failed
    containerStatuses:
    - {name: web, state: {terminated: {exitCode: 0, reason: Completed}}}
    - {name: log, state: {terminated: {exitCode: 137, reason: OOMKilled}}}
    - {name: proxy, state: {terminated: {exitCode: 1, reason: Error}}}
- name: one-completed-one-runs-one-failed
  want: 1/3 ExitCode:3 0
  spec: {containers: [{name: web}, {name: log}, {name: proxy}]}
  status:
    phase: Running
    containerStatuses:
    - {name: web, state: {terminated: {exitCode: 0, reason: Completed}}}
    - {name: log, ready: true, state: {running: {}}}
    - {name: proxy, state: {terminated: {exitCode: 3}}}
- name: one-completed-one-failed-pod-ready
  want: 1/3 Running 0
  spec: {containers: [{name: web}, {name: log}, {name: proxy}]}
  status:
    phase: Running
    conditions: [{type: Ready, status: "True"}]
    containerStatuses:
    - {name: web, state: {terminated: {exitCode: 0, reason: Completed}}}
    - {name: log, ready: true, state: {running: {}}}
    - {name: proxy, state: {terminated: {exitCode: 1, reason: Error}}}
- name: evicted
  want: 0/1 Evicted 0
  spec: {containers: [{name: web}]}
  status: {phase: Failed, reason: Evicted, message: The node was low on resource memory.}
- name: init-waits
  want: 0/1 Init:0/2 0
  spec: {initContainers: [{name: a}, {name: b}], containers: [{name: web}]}
  status:
    phase: Pending
    initContainerStatuses:
    - {name: a, state: {waiting: {reason: PodInitializing}}}
    - {name: b, state: {waiting: {reason: PodInitializing}}}
    containerStatuses: [{name: web, state: {waiting: {reason: PodInitializing}}}]
- name: init-runs
  want: 0/1 Init:1/2 3
  spec: {initContainers: [{name: a}, {name: b}], containers: [{name: web}]}
  status:
    phase: Pending
    initContainerStatuses:
    - {name: a, restartCount: 2, ready: true, state: {terminated: {exitCode: 0, reason: Completed}}}
    - {name: b, restartCount: 1, state: {running: {}}}
    containerStatuses: [{name: web, state: {waiting: {reason: PodInitializing}}}]
- name: init-failed
  want: 0/1 Init:Error 0
  spec: {initContainers: [{name: a}], containers: [{name: web}]}
  status: {phase: Pending, initContainerStatuses: [{name: a, state: {terminated: {exitCode: 1, reason: Error}}}]}
- name: init-exit-code
  want: 0/1 Init:ExitCode:2 0
  spec: {initContainers: [{name: a}], containers: [{name: web}]}
  status: {phase: Pending, initContainerStatuses: [{name: a, state: {terminated: {exitCode: 2}}}]}
- name: init-signal
  want: 0/1 Init:Signal:15 0
  spec: {initContainers: [{name: a}], containers: [{name: web}]}
  status: {phase: Pending, initContainerStatuses: [{name: a, state: {terminated: {exitCode: 143, signal: 15}}}]}
- name: init-crash-loop
  want: 0/1 Init:CrashLoopBackOff 4
  spec: {initContainers: [{name: a}], containers: [{name: web}]}
  status: {phase: Pending, initContainerStatuses: [{name: a, restartCount: 4, state: {waiting: {reason: CrashLoopBackOff}}}]}
- name: init-done
  want: 0/1 PodInitializing 0
  spec: {initContainers: [{name: a}], containers: [{name: web}]}
  status:
    phase: Pending
    initContainerStatuses: [{name: a, ready: true, restartCount: 3, state: {terminated: {exitCode: 0, reason: Completed}}}]
    containerStatuses: [{name: web, state: {waiting: {reason: PodInitializing}}}]
- name: init-again-after-a-restart-of-the-node
  want: 1/1 Init:0/1 1
  spec: {initContainers: [{name: a}], containers: [{name: web}]}
  status:
    phase: Running
    conditions: [{type: Initialized, status: "True"}]
    initContainerStatuses: [{name: a, restartCount: 3, state: {running: {}}}]
    containerStatuses: [{name: web, ready: true, restartCount: 1, state: {running: {}}}]
- name: sidecar-starts
  want: 0/2 Init:0/2 0
  spec: {initContainers: [{name: proxy, restartPolicy: Always}, {name: a}], containers: [{name: web}]}
  status: {phase: Pending, initContainerStatuses: [{name: proxy, started: false, state: {running: {}}}]}
- name: sidecar-runs-init-waits
  want: 1/2 Init:1/2 2
  spec: {initContainers: [{name: proxy, restartPolicy: Always}, {name: a}], containers: [{name: web}]}
  status:
    phase: Pending
    initContainerStatuses:
    - {name: proxy, started: true, ready: true, restartCount: 2, state: {running: {}}}
    - {name: a, state: {running: {}}}
- name: sidecar-runs
  want: 2/2 Running 3
  spec: {initContainers: [{name: a}, {name: proxy, restartPolicy: Always}], containers: [{name: web}]}
  status:
    phase: Running
    initContainerStatuses:
    - {name: a, ready: true, restartCount: 7, state: {terminated: {exitCode: 0, reason: Completed}}}
    - {name: proxy, started: true, ready: true, restartCount: 2, state: {running: {}}}
    containerStatuses: [{name: web, ready: true, restartCount: 1, state: {running: {}}}]
- name: sidecar-crashes
  want: 1/2 Init:CrashLoopBackOff 5
  spec: {initContainers: [{name: proxy, restartPolicy: Always}], containers: [{name: web}]}
  status:
    phase: Running
    initContainerStatuses: [{name: proxy, started: false, restartCount: 5, state: {waiting: {reason: CrashLoopBackOff}}}]
    conditions: [{type: Initialized, status: "True"}]
    containerStatuses: [{name: web, ready: true, state: {running: {}}}]
- name: terminating
  want: 1/1 Terminating 0
  deleted: true
  spec: {containers: [{name: web}]}
  status: {phase: Running, containerStatuses: [{name: web, ready: true, state: {running: {}}}]}
- name: terminating-completed
  want: 0/1 Completed 0
  deleted: true
  spec: {containers: [{name: web}]}
  status: {phase: Succeeded, containerStatuses: [{name: web, state: {terminated: {exitCode: 0, reason: Completed}}}]}
- name: node-lost
  want: 1/1 Unknown 0
  deleted: true
  spec: {containers: [{name: web}]}
  status: {phase: Running, reason: NodeLost, containerStatuses: [{name: web, ready: true, state: {running: {}}}]}
