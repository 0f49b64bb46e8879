package harkctrl

import (
	"maps"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/telemetry/keystatus"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// This file tells the observers, such as the dashboard, what a wrapped
// controller is doing: Status describes the whole controller, and Keys its
// objects. controller-runtime exposes neither, so both are inferred from the
// recorded reconciles, the informers and the queue.

// queueStats returns the statistics of the controller's queue. If the queue is
// from NewQueue, it also returns Hark's queue inside it, which can tell which
// keys are waiting. For any other queue, and on a standby (see isStandby), the
// statistics have only the length, and the second result is nil. Both results
// are zero until the controller starts its sources.
func (o *observedController) queueStats() (workqueue.Stats, *workqueue.Queue[reconcile.Request]) {
	started := o.wrapper.started.Load()
	if started == nil {
		return workqueue.Stats{}, nil
	}

	// With controller-runtime's option EnableWarmup, a standby fills its queue
	// before it has any workers. Its keys must not be shown as waiting for one.
	harkQueue, isHarks := started.queue.(*queue[reconcile.Request])
	if isHarks && !o.isStandby() {
		return harkQueue.inner.Stats(), harkQueue.inner
	}
	return workqueue.Stats{Queued: started.queue.Len()}, nil
}

// isStandby reports whether the controller is waiting for leader election. A
// controller that reconciles before the election evidently does not need it.
func (o *observedController) isStandby() bool {
	return o.settings.awaitsElection() && !chans.IsClosed(o.wrapper.firstReconcile)
}

// Status implements telemetry.Controller.
func (o *observedController) Status() telemetry.Status {
	// The metric has the number of workers only once the controller has started.
	// Until then it may have that of an earlier controller with the same name.
	o.detector.SetWorkers(stockWorkers.byController()[o.wrapper.options.Name])

	detected := o.detector.Stats()
	s := telemetry.Status{
		Name:         o.wrapper.options.Name,
		Host:         o.settings.cache.Load().host,
		Kind:         *o.kind(),
		Stopping:     chans.IsClosed(o.wrapper.stopped),
		ForeignQueue: true, // controller-runtime fills the queue and runs the workers
		Workers:      detected.Workers,
		AllBusySince: detected.AllBusySince,
	}
	for _, running := range detected.Running {
		s.Running = append(s.Running, running.Started)
		if running.Stuck {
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
	// These numbers come from the recorded reconciles, so they are available with
	// any queue. "Parked" keys have failed with a terminal error.
	s.Counts = o.counts
	s.Queue.Delivered = o.begun
	s.Queue.Failing = o.outcomes[workqueue.Retried]
	s.Queue.Parked = o.outcomes[workqueue.Parked]
	return s
}

// describeInformers describes the informers that the Wrapper knows. primary,
// the informers of WrapOptions.For, come first. The running informers of
// WrapOptions.Reads and OnDemand follow, sorted by name.
func (o *observedController) describeInformers(
	primary []*dropin.SharedIndexInformer,
) (all []telemetry.Informer) {
	for _, i := range primary {
		all = append(all, describeInformer(i))
	}

	w := o.wrapper
	w.mu.Lock()
	tracked := slices.Collect(maps.Keys(w.trackedInformers))
	w.mu.Unlock()
	for _, i := range tracked {
		if !slices.Contains(primary, i) && !i.IsStopped() {
			all = append(all, describeInformer(i))
		}
	}
	slices.SortFunc(all[len(primary):], byName)
	return all
}

// setStartupState sets s.Synced if the controller has started. Otherwise it
// says in s.AwaitsElection or s.Waiting what the controller is waiting for, and
// appends to s.Informers any other informers of the cache that have not synced.
// s.Queue and s.Informers must already be set.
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

	// Nothing is left to wait for, so the first reconcile is about to begin.
	s.Synced = true
}

// Keys implements telemetry.Controller.
func (o *observedController) Keys() (keys []telemetry.KeyStatus) {
	o.mu.Lock()
	lastByKey := maps.Clone(o.keys)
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

	for _, running := range o.detector.Stats().Running {
		s := lastByKey[running.Item].describeRunning(running.Started)
		s.Stuck = running.Stuck
		s.Stack = running.Stack
		add(running.Item, s)
	}

	stats, harkQueue := o.queueStats()
	if harkQueue != nil {
		content := harkQueue.Snapshot()
		for _, e := range slices.Concat(content.Queued, content.Delayed) {
			k := watch.Key(e.Item.NamespacedName)
			add(k, lastByKey[k].describePending(&e))
		}
	}

	// Without harkQueue, only the length of the queue is known. If it is not
	// empty, assume that it holds the keys whose RequeueAfter has expired.
	mayBeQueued := harkQueue == nil && stats.Queued > 0
	for k, last := range lastByKey {
		s := last.describe()
		isDue := !last.due.IsZero() && time.Since(last.due) > 0
		if isDue && mayBeQueued {
			s = telemetry.KeyStatus{State: telemetry.Queued, Since: last.due}
		}
		add(k, s)
	}

	// The state of all other objects follows from the version that was last
	// reconciled, which is recorded only if the manager has observers.
	if o.versions == nil {
		return keys
	}
	isStopping := chans.IsClosed(o.wrapper.stopped)
	for k := range o.Objects {
		// Outdated means that an object has changed since its last reconcile, and
		// is waiting for the next. If its key cannot be in the queue, a predicate
		// has dropped the change, as is common for writes of the status, and
		// nothing is due. But a queue that has been shut down drops keys too.
		state := o.versions.State(k)
		isDropped := state == telemetry.Outdated && !mayBeQueued && !isStopping
		if !isDropped {
			add(k, telemetry.KeyStatus{State: state})
		}
	}
	return keys
}

// stateAfter holds the state in which each outcome leaves a key. A success has
// no entry, so its state is empty. Parked is the state after a terminal error,
// which is not retried.
var stateAfter = map[workqueue.Outcome]telemetry.State{
	workqueue.Requeued: telemetry.Scheduled,
	workqueue.Retried:  telemetry.Retrying,
	workqueue.Parked:   telemetry.Parked,
}

// describe returns the status of a key after this reconcile. It may search the
// error for Secrets, so the caller must hold no lock.
func (l lastReconcile) describe() telemetry.KeyStatus {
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
func (l lastReconcile) describeRunning(since time.Time) telemetry.KeyStatus {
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
func (l lastReconcile) describePending(e *workqueue.Entry[reconcile.Request]) telemetry.KeyStatus {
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
