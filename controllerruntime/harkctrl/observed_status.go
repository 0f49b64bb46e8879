package harkctrl

import (
	"maps"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/telemetry/keystatus"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// This file tells the observers, such as the dashboard, what a wrapped
// controller is doing: Status describes the whole controller, and Keys its
// objects. controller-runtime exposes neither, so both are inferred from the
// recorded reconciles, the informers and the queue.

// queueStats returns the statistics of the controller's queue, and the queue
// itself. On a standby, or if the queue is not from NewQueue, it returns only
// the length and nil. Both results are zero until the controller starts its
// sources.
func (o *observedController) queueStats() (workqueue.Stats, *workqueue.Queue[reconcile.Request]) {
	started := o.wrapper.started.Load()
	if started == nil {
		return workqueue.Stats{}, nil
	}

	// A standby that warms up fills its queue, but nothing waits for a worker.
	harkQueue, isHarks := started.queue.(*queue[reconcile.Request])
	if isHarks && !o.isStandby() {
		return harkQueue.inner.Stats(), harkQueue.inner
	}
	return workqueue.Stats{Queued: started.queue.Len()}, nil
}

// isStandby reports whether the controller is waiting for leader election. A
// controller that reconciles before the election evidently does not need it.
func (o *observedController) isStandby() bool {
	return o.settings.awaitsElection() && !chans.IsClosed(o.wrapper.called)
}

// Status implements telemetry.Controller.
func (o *observedController) Status() telemetry.Status {
	// The metric has the number of workers only once the controller has started.
	// Until then it may have that of an earlier controller with the same name.
	o.runs.SetWorkers(stockWorkers.byController()[o.wrapper.options.Name])

	runs := o.runs.Stats()
	s := telemetry.Status{
		Name:         o.wrapper.options.Name,
		Kind:         *o.kind(),
		ForeignQueue: true,
		Workers:      runs.Workers,
		AllBusySince: runs.AllBusySince,
	}
	for _, run := range runs.Running {
		s.Running = append(s.Running, run.Started)
		if run.Stuck {
			s.Stuck++
		}
	}

	stats, harkQueue := o.queueStats()
	s.Queue = stats
	s.LengthOnly = harkQueue == nil

	primary := o.wrapper.primaryInformers()
	s.Informers = o.describeInformers(primary)
	o.setStartupState(&s, primary)

	o.mu.Lock()
	defer o.mu.Unlock()
	s.Counts = o.counts
	s.Queue.Delivered = o.begun
	s.Queue.Failing = o.outcomes[workqueue.Retried]
	s.Queue.Parked = o.outcomes[workqueue.Parked]
	return s
}

// describeInformers describes primary, the informers of For, followed by those
// of the tracked reads in the order of their names.
func (o *observedController) describeInformers(
	primary []*dropin.SharedIndexInformer,
) (all []telemetry.Informer) {
	for _, i := range primary {
		all = append(all, describeInformer(i))
	}

	w := o.wrapper
	w.mu.Lock()
	followed := slices.Collect(maps.Keys(w.followed))
	w.mu.Unlock()
	for _, i := range followed {
		if !slices.Contains(primary, i) && !i.IsStopped() {
			all = append(all, describeInformer(i))
		}
	}
	slices.SortFunc(all[len(primary):], byName)
	return all
}

// setStartupState records in s whether the controller has started, or else what
// it is waiting for. s.Queue and s.Informers must be set. It adds any further
// informers that may be holding the controller up.
func (o *observedController) setStartupState(
	s *telemetry.Status, primary []*dropin.SharedIndexInformer,
) {
	// A reconcile proves that the controller has started.
	o.mu.Lock()
	s.Synced = o.begun > 0
	o.mu.Unlock()
	s.AwaitsElection = !s.Synced && o.settings.awaitsElection()
	if s.Synced || s.AwaitsElection {
		return
	}

	// If its own informers have synced and nothing is queued, the controller may
	// simply be idle. It then counts as started, even if another controller has
	// since added an informer that is not synced.
	haveSynced := len(primary) > 0 && !slices.ContainsFunc(s.Informers, isUnsynced)
	if haveSynced && s.Queue.Queued == 0 {
		s.Synced = true
		return
	}

	// The Wrapper does not know the controller's other watches. But a controller
	// starts only when the whole cache has synced, so any informer may hold it
	// up.
	for _, i := range o.settings.cache.Load().describeInformers() {
		hasSameName := func(own telemetry.Informer) bool { return own.Name == i.Name }
		if isUnsynced(i) && !slices.ContainsFunc(s.Informers, hasSameName) {
			s.Informers = append(s.Informers, i)
		}
	}

	if o.wrapper.started.Load() == nil || slices.ContainsFunc(s.Informers, isUnsynced) {
		s.Waiting = telemetry.WaitingFor(s.Informers)
		return
	}
	s.Synced = true
}

// Keys implements telemetry.Controller.
func (o *observedController) Keys() (keys []telemetry.KeyStatus) {
	o.mu.Lock()
	last := maps.Clone(o.keys)
	o.mu.Unlock()

	// The first state that is added for a key wins, so the most certain sources
	// come first. An empty state means that a source has nothing to say.
	isListed := map[watch.Key]bool{}
	add := func(k watch.Key, s telemetry.KeyStatus) {
		if s.State != "" && !isListed[k] {
			isListed[k] = true
			s.Key = k
			keys = append(keys, s)
		}
	}

	for _, run := range o.runs.Stats().Running {
		s := last[run.Item].describeRunning(run.Started)
		s.Stuck = run.Stuck
		s.Stack = run.Stack
		add(run.Item, s)
	}

	stats, harkQueue := o.queueStats()
	if harkQueue != nil {
		content := harkQueue.Snapshot()
		for _, e := range slices.Concat(content.Queued, content.Delayed) {
			k := watch.Key(e.Item.NamespacedName)
			add(k, last[k].describePending(&e))
		}
	}

	// A queue that is not Hark's tells only its length. If it is not empty,
	// assume that it has the keys that are due.
	mayBeQueued := harkQueue == nil && stats.Queued > 0
	for k, run := range last {
		s := run.describe()
		isDue := !run.due.IsZero() && time.Since(run.due) > 0
		if isDue && mayBeQueued {
			s = telemetry.KeyStatus{State: telemetry.Queued, Since: run.due}
		}
		add(k, s)
	}

	// The state of all other objects follows from the version that was last
	// reconciled, which is recorded only if the manager has observers.
	if o.versions == nil {
		return keys
	}
	for k := range o.Objects {
		// An object that changed since its last reconcile is outdated only if it
		// may be queued. Otherwise a predicate dropped the change, as is common for
		// writes of the status.
		if state := o.versions.State(k); state != telemetry.Outdated || mayBeQueued {
			add(k, telemetry.KeyStatus{State: state})
		}
	}
	return keys
}

// stateAfter holds the state in which each outcome leaves a key.
var stateAfter = map[workqueue.Outcome]telemetry.State{
	workqueue.Requeued: telemetry.Scheduled,
	workqueue.Retried:  telemetry.Retrying,
	workqueue.Parked:   telemetry.Parked,
}

// describe returns the status of a key after this reconcile. It may search the
// error for Secrets, so the caller must hold no lock.
func (l lastRun) describe() telemetry.KeyStatus {
	s := telemetry.KeyStatus{State: stateAfter[l.outcome], Since: l.ended, Next: l.due}
	if l.err != nil {
		s.Failing = true
		s.Tries = l.tries
		s.Error = l.err.Error()
		s.Stack = keystatus.PanicStack(l.err)
	}
	return s
}

// describeRunning is like describe for a key that is being reconciled again.
func (l lastRun) describeRunning(since time.Time) telemetry.KeyStatus {
	before := l.describe()
	return telemetry.KeyStatus{
		State:   telemetry.Running,
		Since:   since,
		Failing: before.Failing,
		Tries:   before.Tries,
		Error:   before.Error,
	}
}

// describePending is like describe for a key that is queued or delayed.
func (l lastRun) describePending(e *workqueue.Entry[reconcile.Request]) telemetry.KeyStatus {
	s := l.describe()
	s.Next = e.Due
	switch {
	case e.Due.IsZero():
		s.State = telemetry.Queued
		s.Since = e.Queued
	case s.State != telemetry.Retrying:
		s.State = telemetry.Scheduled
	}
	return s
}
