package harkctrl

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/logs"
	"github.com/gocampus/hark/internal/stuck"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/telemetry/keystatus"
	"github.com/gocampus/hark/internal/telemetry/versions"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// observedController implements telemetry.Controller and telemetry.ReadTracker for a
// Wrapper. record.go feeds it.
type observedController struct {
	wrapper  *Wrapper
	settings *managerSettings
	hooks    []telemetry.Hooks
	runs     *stuck.Detector[watch.Key]
	// versions is nil if the metrics are the only observer. Then no causes,
	// errors or Secrets are kept.
	versions  *versions.Last
	firstList sync.Once

	mu sync.Mutex
	// keys has the last reconcile of each key that has an object, or that the
	// queue will deliver again. A success that has not changed its object needs
	// no entry.
	keys map[watch.Key]lastRun
	// changedReads has the newest change of what an object has read, until its
	// next reconcile.
	changedReads map[watch.Key]telemetry.Cause
	// outcomes counts the entries of keys by their outcome.
	outcomes map[workqueue.Outcome]int
	counts   workqueue.Counts
	// begun counts the reconciles that have begun.
	begun     uint64
	lastEnded time.Time
	// freeLabels has the profiler labels that no running reconcile uses.
	freeLabels []string
}

// attach connects the wrapper to the observers on its first call, and returns
// what they observe. It returns nil unless ctx is from a manager with Hark's
// cache.
func (w *Wrapper) attach(ctx context.Context) *observedController {
	settings := settingsOf(ctx)
	if settings == nil || settings.cache.Load() == nil {
		return nil
	}

	w.attaching.Do(func() {
		log := logs.FromContext(logr.NewContext(ctx, w.manager.GetLogger())).
			With("controller", w.options.Name)
		o := &observedController{
			wrapper:  w,
			settings: settings,
			runs: stuck.New(stuck.Options[watch.Key]{
				Logger: log,
				Caller: "(*observedController).Reconcile",
			}),
			keys:         map[watch.Key]lastRun{},
			changedReads: map[watch.Key]telemetry.Cause{},
			outcomes:     map[workqueue.Outcome]int{},
		}
		if len(settings.observers) > 0 {
			o.versions = versions.New(o)
		}

		settings.wrapped.Store(w.options.Name, w.stopped)
		o.hooks = settings.cache.Load().attach(settings, o)
		w.observed.Store(o)
	})
	return w.observed.Load()
}

// run runs the observers until ctx ends.
func (o *observedController) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, hooks := range o.hooks {
		if hooks.Run != nil {
			running.Go(func() { hooks.Run(ctx) })
		}
	}
}

// queueStats returns what the controller's queue tells. It also returns the
// queue itself if that is from NewQueue.
func (o *observedController) queueStats() (workqueue.Stats, *workqueue.Queue[reconcile.Request]) {
	started := o.wrapper.started.Load()
	if started == nil {
		return workqueue.Stats{}, nil
	}

	// A standby that warms up fills its queue, but nothing waits for a worker.
	own, isOwn := started.queue.(*queue[reconcile.Request])
	if isOwn && !o.isStandby() {
		return own.inner.Stats(), own.inner
	}
	return workqueue.Stats{Queued: started.queue.Len()}, nil
}

// isStandby reports whether the controller waits for the election. One that has
// reconciled before it evidently needs no leadership.
func (o *observedController) isStandby() bool {
	return o.settings.awaitsElection() && !chans.IsClosed(o.wrapper.called)
}

// kind returns the kind of For. Until that has an informer, its resource is a
// guess.
func (o *observedController) kind() *kube.Kind {
	if primary := o.wrapper.primaryInformers(); len(primary) > 0 {
		return new(primary[0].Kind())
	}
	resource, _ := meta.UnsafeGuessKindToResource(o.wrapper.kind)
	return &kube.Kind{GVK: o.wrapper.kind, GVR: resource}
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

	stats, own := o.queueStats()
	s.Queue = stats
	s.LengthOnly = own == nil
	o.addInformers(&s)

	o.mu.Lock()
	defer o.mu.Unlock()
	s.Counts = o.counts
	s.Queue.Delivered = o.begun
	s.Queue.Failing = o.outcomes[workqueue.Retried]
	s.Queue.Parked = o.outcomes[workqueue.Parked]
	return s
}

// addInformers adds the informers of For and of the tracked reads to a status,
// and says what the controller is waiting for.
func (o *observedController) addInformers(s *telemetry.Status) {
	w := o.wrapper
	primary := w.primaryInformers()
	for _, i := range primary {
		s.Informers = append(s.Informers, describeInformer(i))
	}

	w.mu.Lock()
	followed := slices.Collect(maps.Keys(w.followed))
	w.mu.Unlock()
	for _, i := range followed {
		if !slices.Contains(primary, i) && !i.IsStopped() {
			s.Informers = append(s.Informers, describeInformer(i))
		}
	}
	slices.SortFunc(s.Informers[len(primary):], byName)

	o.mu.Lock()
	s.Synced = o.begun > 0
	o.mu.Unlock()
	s.AwaitsElection = !s.Synced && o.settings.awaitsElection()
	if s.Synced || s.AwaitsElection {
		return
	}

	// Only work that is left undone shows that the workers have not started. An
	// informer that another controller has added since their start stops nothing.
	isListed := len(primary) > 0 && !slices.ContainsFunc(s.Informers, isUnsynced)
	if isListed && s.Queue.Queued == 0 {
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

	if w.started.Load() == nil || slices.ContainsFunc(s.Informers, isUnsynced) {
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
	// come first.
	isListed := map[watch.Key]bool{}
	add := func(k watch.Key, s telemetry.KeyStatus) {
		if s.State != "" && !isListed[k] {
			isListed[k] = true
			s.Key = k
			keys = append(keys, s)
		}
	}

	for _, run := range o.runs.Stats().Running {
		before := last[run.Item].describe()
		add(run.Item, telemetry.KeyStatus{
			State: telemetry.Running, Since: run.Started, Stuck: run.Stuck, Stack: run.Stack,
			Failing: before.Failing, Tries: before.Tries, Error: before.Error,
		})
	}

	stats, own := o.queueStats()
	if own != nil {
		content := own.Snapshot()
		for _, e := range slices.Concat(content.Queued, content.Delayed) {
			k := watch.Key(e.Item.NamespacedName)
			add(k, last[k].describePending(&e))
		}
	}

	// A queue that is not Hark's tells only its length. If it is not empty,
	// assume that it has the keys that are due.
	mayBeQueued := own == nil && stats.Queued > 0
	for k, run := range last {
		s := run.describe()
		if isDue := !run.due.IsZero() && time.Since(run.due) > 0; isDue && mayBeQueued {
			s = telemetry.KeyStatus{State: telemetry.Queued, Since: run.due}
		}
		add(k, s)
	}

	if o.versions == nil {
		return keys
	}
	for k := range o.Objects {
		// A change that has queued nothing leaves its object done. Most are
		// writes of the status, which a predicate drops.
		if state := o.versions.State(k); state != telemetry.Outdated || mayBeQueued {
			add(k, telemetry.KeyStatus{State: state})
		}
	}
	return keys
}

// stateAfter has the state in which each outcome leaves a key.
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

// Objects implements telemetry.Controller.
func (o *observedController) Objects(yield func(watch.Key) bool) {
	for _, i := range o.wrapper.primaryInformers() {
		for object := range i.Core().Store().All() {
			if !yield(object.Key()) {
				return
			}
		}
	}
}

// Object implements telemetry.Controller.
func (o *observedController) Object(k watch.Key) (*wire.Object, bool) {
	for _, i := range o.wrapper.primaryInformers() {
		if object, exists := i.Core().Store().Get(k); exists {
			return object, true
		}
	}
	return nil, false
}

// Requeue implements telemetry.Controller. It adds the request with the ordinary
// priority, because all of its retries would inherit a higher one.
func (o *observedController) Requeue(k watch.Key) error {
	if !o.Status().Synced {
		return errors.New("harkctrl: the controller has not started")
	}
	o.wrapper.started.Load().queue.Add(reconcile.Request{NamespacedName: types.NamespacedName(k)})
	return nil
}

// Reads implements telemetry.ReadTracker.
func (o *observedController) Reads(k watch.Key) []telemetry.Read { return o.wrapper.tracker.Of(k) }

// MissingObjects implements telemetry.ReadTracker.
func (o *observedController) MissingObjects() map[watch.Key]telemetry.Read {
	return o.wrapper.tracker.MissingObjects()
}
