package controller

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// observer is an attached observer.
type observer struct {
	observe.Hooks
	observerView
}

// observerView implements observe.Controller.
type observerView struct {
	c        *Controller
	resource string // "" means all
}

func (v observerView) includesResource(resource string) bool {
	return v.resource == "" || v.resource == resource
}

// Attach adds an observer, before or during Run. With a resource it sees only that kind, as a controller
// of that name. The counts in its status are always those of all kinds.
func (c *Controller) Attach(to observe.Observer, resource string) {
	v := observerView{c, resource}
	o := observer{to.Attach(v), v}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observers = append(c.observers, o)
	c.startObserver(o)
}

// startObserver starts the goroutine of an observer if Run has begun. The caller holds mu.
func (c *Controller) startObserver(o observer) {
	if o.Run != nil && c.launch != nil {
		c.launch(o.Run)
	}
}

// SetMissing shows a kind in the status until a source has it. reason says why the server has not
// confirmed it, and may be nil.
func (c *Controller) SetMissing(guess kube.Kind, o kube.SourceOptions, reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.missing, func(m observe.Informer) bool { return m.Kind == guess })
	if i < 0 {
		i = len(c.missing)
		c.missing = append(c.missing, observe.Informer{Name: guess.GVK.GroupKind().String(), Kind: guess, Options: o})
	}
	status := &c.missing[i].Reflector
	if reason == nil {
		*status = watch.Status{}
		return
	}
	if status.Reason == nil {
		status.Phase, status.Failing = watch.PhaseWaiting, time.Now()
	}
	if !errors.As(reason, &status.Reason) {
		status.Reason = &watch.Error{Message: reason.Error(), Err: reason}
		if _, missing := errors.AsType[*kube.NoKindError](reason); missing {
			status.Reason.Type = watch.ErrorNotFound
		}
	}
}

// distinctInformerSources returns one source for each informer.
func (c *Controller) distinctInformerSources() (distinct []*Source) {
	for _, s := range c.allSources() {
		if !slices.ContainsFunc(distinct, func(other *Source) bool { return other.Informer == s.Informer }) {
			distinct = append(distinct, s)
		}
	}
	return distinct
}

// Status returns the current state.
func (c *Controller) Status() observe.Status { return observerView{c: c}.Status() }

// Parked returns the last reconcile of each parked key, the oldest first.
func (c *Controller) Parked() (runs []workqueue.Attempt[watch.Key]) {
	for _, run := range c.pool.Parked() {
		runs = append(runs, withPlainKey(run))
	}
	return runs
}

// Unpark reconciles a parked key again, and reports whether it was parked.
func (c *Controller) Unpark(k Key) bool { return c.pool.IsParked(k) && c.Enqueue(k, 0) == nil }

// Status implements observe.Controller.
func (v observerView) Status() observe.Status {
	c, pool := v.c, v.c.pool.Stats()
	s := observe.Status{
		Name: c.options.Name, FieldManager: c.options.Loops.FieldManager, Synced: isClosed(c.synced),
		Queue: c.queue.Stats(), Counts: pool.Counts, Workers: pool.Workers, Parked: pool.ParkedNow,
	}
	for _, r := range pool.Running {
		s.Running = append(s.Running, r.Started)
	}
	for _, from := range c.distinctInformerSources() {
		if kind := from.Selection.Kind(); !from.Primary || v.includesResource(kind.String()) {
			if from.Primary && s.Kind.GVK.Empty() {
				s.Kind = kind
			}
			s.Informers = append(s.Informers, observe.Informer{
				Name: from.Selection.Name(), Kind: kind, Options: from.Selection.Options(), InformerStatus: from.Informer.Status(),
			})
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.missing {
		if !slices.ContainsFunc(s.Informers, func(i observe.Informer) bool { return i.Kind.GVK == m.Kind.GVK }) {
			s.Informers = append(s.Informers, m)
		}
	}
	if len(s.Informers) > 0 && s.Kind.GVK.Empty() {
		s.Kind = s.Informers[0].Kind
	}
	if v.resource != "" {
		s.Name = v.resource
		s.Synced = s.Synced || c.member == nil && len(s.Informers) > 0 &&
			!slices.ContainsFunc(s.Informers, func(i observe.Informer) bool { return !i.Reflector.Synced })
	}
	if !s.Synced {
		s.Waiting = notSyncedReason(s.Informers)
	}
	s.Replicas = c.replicasStatus()
	return s
}

// notSyncedReason says why a controller is not synced.
func notSyncedReason(informers []observe.Informer) string {
	waiting := "handling the existing objects"
	if len(informers) == 0 {
		waiting = "waiting for the kinds that it watches"
	}
	for _, i := range informers {
		if !i.Reflector.Synced {
			if waiting = "waiting for the first list of " + i.Name; i.Reflector.Reason != nil {
				return fmt.Sprintf("%s: %v", waiting, i.Reflector.Reason)
			}
		}
	}
	return waiting
}

// replicasStatus returns the state of the Leases. The caller holds mu.
func (c *Controller) replicasStatus() (status replicas.Status) {
	if c.member != nil {
		status = c.options.Replicas.Status()
	}
	for i := range status.Leases {
		if l, t := &status.Leases[i], c.shards[i].term; l.Working && (t == nil || t.phase == catchingUp) {
			if l.Working = false; l.Reason == "" {
				l.Reason, l.Message = "CatchingUp", "this process has the lease, and lists all objects before it works"
			}
		}
	}
	return status
}

// Keys implements observe.Controller.
func (v observerView) Keys() []observe.KeyStatus {
	c, queue := v.c, v.c.queue.Snapshot()
	c.mu.Lock()
	defer c.mu.Unlock()
	var keys []observe.KeyStatus
	listed := map[Key]bool{}
	add := func(k Key, s observe.KeyStatus) {
		if v.includesResource(k.Resource) && !listed[k] {
			listed[k], keys = true, append(keys, c.fillKeyStatus(k, s))
		}
	}
	for k, n := range c.entries {
		if n.running != nil {
			add(k, observe.KeyStatus{State: observe.Running, Since: n.running.Started})
		} else if c.isParked(k, n) {
			add(k, observe.KeyStatus{State: observe.Parked})
		}
	}
	waits := func(e workqueue.Entry[Key]) bool { n := c.entries[e.Item]; return n != nil && n.hasWork() }
	for _, e := range queue.Queued {
		if waits(e) {
			add(e.Item, observe.KeyStatus{State: observe.Queued, Since: e.Queued})
		}
	}
	for _, e := range slices.Concat(queue.Delayed, queue.Processing) {
		if waits(e) && e.Failures > 0 {
			add(e.Item, observe.KeyStatus{State: observe.Retrying, Since: e.FailedAt, Next: e.Due, Error: e.LastError})
		} else if waits(e) && !e.Due.IsZero() {
			add(e.Item, observe.KeyStatus{State: observe.Scheduled, Next: e.Due})
		}
	}
	for k, n := range c.entries {
		if c.shardOf(k).term != nil && (n.hasWork() || n.loop.hot != nil) {
			add(k, observe.KeyStatus{State: observe.Queued})
		}
	}
	for _, f := range slices.Backward(c.abandoned) {
		if time.Since(f.Parked) < keepAtMost {
			add(f.Key, observe.KeyStatus{State: observe.Parked, Since: f.Parked, Tries: f.Tries, Error: f.Error})
		}
	}
	replicas := c.replicasStatus()
	for _, r := range c.resources {
		for name, o := range r.objects {
			k := Key{r.name, name}
			switch t := c.shardOf(k).term; {
			case t == nil:
				holder := replicas.Leases[c.options.Replicas.ShardOf(name)].Holder
				if holder == replicas.Identity {
					holder = ""
				}
				add(k, observe.KeyStatus{State: observe.Elsewhere, Holder: holder})
			case !o.selected:
				add(k, observe.KeyStatus{State: observe.Skipped})
			case t.phase == catchingUp:
				add(k, observe.KeyStatus{State: observe.Queued})
			}
		}
	}
	return keys
}

// fillKeyStatus completes the status of a key. The caller holds mu.
func (c *Controller) fillKeyStatus(k Key, s observe.KeyStatus) observe.KeyStatus {
	s.Key = k.Key
	n := c.entries[k]
	if n == nil || s.State == observe.Elsewhere {
		return s
	}
	if run, ok := c.pool.Failure(k); ok {
		f := failureOf(run)
		if s.Tries, s.Error = f.Tries, f.Error; s.State == observe.Parked {
			s.Since = f.Parked
		}
	}
	causes := n.causes
	if n.running != nil {
		causes = n.running.Causes
	} else if len(n.removals) > 0 {
		causes = n.removals[0].causes
	}
	if len(causes) > 0 {
		s.Cause = new(causes[len(causes)-1])
	}
	s.Loop = n.loop.hot
	return s
}

// selectedResource returns the resource of the view, or the only one. The caller holds mu.
func (v observerView) selectedResource() *primaryResource {
	for _, r := range v.c.resources {
		if v.includesResource(r.name) {
			return r
		}
	}
	return &primaryResource{}
}

// Objects implements observe.Controller.
func (v observerView) Objects(yield func(watch.Key) bool) {
	v.c.mu.Lock()
	keys := slices.Collect(maps.Keys(v.selectedResource().objects))
	v.c.mu.Unlock()
	slices.Values(keys)(yield)
}

// Object implements observe.Controller.
func (v observerView) Object(k watch.Key) (*watch.Object, bool) {
	v.c.mu.Lock()
	defer v.c.mu.Unlock()
	o, ok := v.selectedResource().objects[k]
	return o.Object, ok
}

// Requeue implements observe.Controller.
func (v observerView) Requeue(k watch.Key) error {
	v.c.mu.Lock()
	resource := v.selectedResource().name
	v.c.mu.Unlock()
	return v.c.Enqueue(Key{resource, k}, 0)
}
