package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
)

// shard is a part of the keys. Without Options.Replicas there is one, with a term as long as Run.
type shard struct {
	term *term // nil while this process stands by
	// continuous is set if no other process has worked since this one last did.
	continuous bool
	// unmapped is set until enqueueFromRelatedObjects has served the term.
	unmapped bool
	// worked has the last times at which other processes were seen working, one for each forgetInterval.
	worked []time.Time
}

// term is one uninterrupted right to work on a shard.
type term struct {
	lease    *replicas.Term                  // nil without Options.Replicas
	afterEnd func(func()) (stop func() bool) // context.AfterFunc for the lease
	ended    chan struct{}                   // closed when runTerm has returned
	progress chan struct{}                   // wakes handOver

	phase     termPhase
	running   int          // reconciles that have entered it
	awaited   map[Key]bool // the keys that handOver waits for
	overdue   bool         // handOver has taken DrainTimeout
	unflushed bool         // a slow handler may not have delivered all removals
}

// termPhase says which reconciles a term allows.
type termPhase uint8

const (
	catchingUp  termPhase = iota // none: the caches may be older than the term
	working                      // all
	handingOver                  // those that a successor cannot see: see needsHandOver
	closed                       // none
)

func (t *term) valid() bool { return t.lease == nil || t.lease.Valid() }

const (
	// A standby forgets a change when others have worked for keepWorked since, or after keepAtMost.
	keepWorked     = time.Minute
	keepAtMost     = time.Hour
	forgetInterval = 5 * time.Second
	// failingLimit is how long a holder's watch may fail, or its catching up may stall, before it offers
	// its Leases to others.
	failingLimit = 15 * time.Second
	// vacancyLimit is how long a process that can list but not watch leaves a free Lease to others.
	vacancyLimit = 5 * time.Second
	// catchUpGrace is how long a term may still catch up when it is asked to end.
	catchUpGrace = 2 * time.Second
)

func (c *Controller) shardOf(k Key) *shard {
	if len(c.shards) == 1 {
		return &c.shards[0]
	}
	return &c.shards[c.options.Replicas.ShardOf(k.Key)]
}

// runTerm is one term of a Lease. ctx ends if the Lease is lost. The Lease is released when runTerm
// returns.
func (c *Controller) runTerm(ctx context.Context, lease *replicas.Term) {
	t := &term{
		lease: lease, ended: make(chan struct{}), progress: make(chan struct{}, 1),
		afterEnd: func(f func()) func() bool { return context.AfterFunc(ctx, f) },
	}
	s := &c.shards[lease.Shard]
	c.mu.Lock()
	s.continuous = s.continuous && lease.Resumed
	if isClosed(c.stopped) || !t.valid() {
		c.mu.Unlock()
		return
	}
	s.term = t
	current := s.continuous // nobody has handled a newer state
	c.mu.Unlock()
	defer c.closeTerm(t) // also a lost Lease is not released before the last reconcile has ended
	defer c.endTerm(s, t)

	resume := lease.Idle()
	caughtUp := make(chan bool, 1)
	c.launch(func(running context.Context) { // it outlives a term that ends early: see failingInformers
		works := (current || c.refreshStores(running) == nil) && c.takeOver(s, t)
		if works {
			resume()
		}
		caughtUp <- works
	})
	select {
	case <-lease.Ending():
	case <-c.stopped:
	case <-ctx.Done():
		return
	}
	complete := false
	select {
	case works := <-caughtUp:
		complete = works && c.handOverLease(ctx, s, t)
	case <-time.After(catchUpGrace):
	case <-ctx.Done():
	}
	if c.closeTerm(t); !complete {
		lease.Idle() // the successor must keep the changes that it has seen
	}
}

// refreshStores makes all stores at least as new as this call, and waits for the primary handlers. The
// version of a quiet kind does not advance, so only a consistent list can show that.
func (c *Controller) refreshStores(ctx context.Context) error {
	began := time.Now()
	c.mu.Lock()
	c.catchUps[&began] = true
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.catchUps, &began)
		c.catchUpTime = time.Since(began)
	}()
	var informers []*untyped.Informer
	for _, s := range c.distinctInformerSources() {
		informers = append(informers, s.Informer)
	}
	if err := refreshAll(ctx, informers); err != nil {
		return err
	}
	return c.flushHandlers(ctx, false)
}

// takeOver begins the work of a term: the changes that the process has kept, and all objects as after a
// restart. It returns false if the term has ended.
func (c *Controller) takeOver(s *shard, t *term) bool {
	type existing struct {
		source *Source
		kind   *kube.Kind
		object *watch.Object
	}
	var objects []existing
	c.mu.Lock()
	if s.term != t || t.phase != catchingUp {
		c.mu.Unlock()
		return false
	}
	for k, n := range c.entries {
		if c.shardOf(k) != s {
			continue
		}
		if !s.continuous {
			c.prepareInheritedEntry(k, n, t.lease.Released)
		}
		for _, gone := range n.removals {
			gone.ours = true
		}
		if n.woken = n.hasWork(); n.woken {
			c.queue.Add(k)
		}
		c.updateEntryState(k, n)
	}
	for _, r := range c.resources {
		for k, o := range r.objects {
			if c.shardOf(Key{r.name, k}) == s {
				objects = append(objects, existing{r.sourceOf(k), r.kind, o.Object})
			}
		}
	}
	t.phase, s.continuous, s.unmapped = working, true, true
	c.mu.Unlock()
	trySignal(c.remaps)
	trySignal(c.searches)

	for _, o := range objects {
		if o.source == nil {
			continue
		}
		k, e := Key{o.kind.String(), o.object.Key()}, initialEvent(o.object)
		if passes, patchOnly := c.filterPrimary(o.source, o.kind, e); passes {
			c.enqueueTakeover(k, causeOf(o.kind, &e), true)
		} else if patchOnly {
			c.mu.Lock()
			c.enqueuePatch(k)
			c.mu.Unlock()
		}
	}
	return true
}

func initialEvent(o *watch.Object) untyped.Event {
	return untyped.Event{Type: watch.EventAdded, Key: o.Key(), New: o, Cause: watch.CauseInitial, Received: time.Now()}
}

// enqueueTakeover queues a key after a takeover. hasObject selects the keys with an object, or
// those without one.
func (c *Controller) enqueueTakeover(k Key, cause observe.Cause, hasObject bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inPrimaryScope(k) && (c.objectOf(k) != nil) == hasObject {
		cause.Reason = observe.ReasonTakeover
		c.enqueue(k, cause, foreign)
	}
}

// prepareInheritedEntry prepares an entry whose work another process may have done. released is when that process
// ended its hand-over, or zero. The caller holds mu.
func (c *Controller) prepareInheritedEntry(k Key, n *keyEntry, released time.Time) {
	if c.objectOf(k) != nil { // a clean-up by name would hit an object that the other process has reconciled
		n.removals = nil
	}
	if !released.IsZero() && c.objectOf(k) != nil {
		n.causes = slices.DeleteFunc(n.causes, func(cause observe.Cause) bool {
			return cause.IsChange() && cause.Queued.Before(released.Add(-ownWriteWindow))
		})
	}
	rename := func(causes []observe.Cause) {
		for i := range causes {
			if causes[i].IsChange() {
				causes[i].Reason = observe.ReasonTakeover
			}
		}
	}
	rename(n.causes)
	for _, gone := range n.removals {
		rename(gone.causes)
	}
}

// enqueueFromRelatedObjects maps all related objects after a takeover, until ctx ends. That finds the keys without an
// object, such as that of an object which Reconcile is to create.
func (c *Controller) enqueueFromRelatedObjects(ctx context.Context) {
	for {
		select {
		case <-c.remaps:
		case <-ctx.Done():
			return
		}
		gained := map[*shard]bool{}
		c.mu.Lock()
		for i := range c.shards {
			gained[&c.shards[i]], c.shards[i].unmapped = c.shards[i].unmapped, false
		}
		c.mu.Unlock()
		for _, s := range c.allSources() {
			if s.Map == nil {
				continue
			}
			kind := new(s.Selection.Kind())
			for o := range s.Informer.Store().All() {
				if ctx.Err() != nil {
					return
				}
				e := initialEvent(o)
				keys, _ := s.mapEventToKeys(kind, e) // the handler has reported the error
				for _, k := range keys {
					if gained[c.shardOf(k)] {
						c.enqueueTakeover(k, causeOf(kind, &e), false)
					}
				}
			}
		}
	}
}

// monitorReplica tells Options.Replicas whether the caches follow the server, and forgets the changes that
// other processes have handled, until ctx ends.
func (c *Controller) monitorReplica(ctx context.Context) {
	select {
	case <-c.synced:
	case <-ctx.Done():
		return
	}
	var (
		hurried   bool
		vacantFor time.Duration
		listed    <-chan struct{} // closed if lists have succeeded since vacantFor reached vacancyLimit
	)
	for elapsed := time.Duration(0); ; elapsed += time.Second {
		failing, problem := c.failingInformers()
		if len(failing) > 0 && isClosed(listed) {
			problem = nil
		}
		c.member.SetReady(problem)
		needed, vacant := false, false
		if len(failing) > 0 {
			for _, l := range c.options.Replicas.Status().Leases {
				needed, vacant = needed || l.Reason == "NotSynced" && !l.Working, vacant || l.Vacant
			}
		}
		if needed && !hurried { // the server answers for the Lease, so a pause of a watch may be too long
			c.startRefresh(failing)
		}
		hurried = needed
		if vacantFor += time.Second; !vacant {
			vacantFor, listed = 0, nil
		} else if vacantFor == vacancyLimit {
			listed = c.startRefresh(failing)
		}
		if elapsed%forgetInterval == 0 {
			c.dropChangesHandledElsewhere()
		}
		if sleep.For(ctx, time.Second) != nil {
			return
		}
	}
}

// startRefresh makes the informers list. The channel is closed when all have succeeded.
func (c *Controller) startRefresh(informers []*untyped.Informer) <-chan struct{} {
	listed := make(chan struct{})
	c.launch(func(ctx context.Context) {
		if refreshAll(ctx, informers) == nil {
			close(listed)
		}
	})
	return listed
}

func refreshAll(ctx context.Context, informers []*untyped.Informer) error {
	errs := make([]error, len(informers))
	var listing sync.WaitGroup
	for n, i := range informers {
		listing.Go(func() { errs[n] = i.Refresh(ctx) })
	}
	listing.Wait()
	return errors.Join(errs...)
}

// failingInformers returns the informers that keep this process from working, and a reason. A
// stalled refreshStores is a reason too. Its limit is twice the duration of the last call, so that
// a slow list can still complete.
func (c *Controller) failingInformers() (failing []*untyped.Informer, problem error) {
	c.mu.Lock()
	holds, stalls := slices.ContainsFunc(c.shards, func(s shard) bool { return s.term != nil }), false
	for began := range c.catchUps {
		stalls = stalls || time.Since(*began) >= max(failingLimit, 2*c.catchUpTime)
	}
	c.mu.Unlock()
	for _, s := range c.distinctInformerSources() {
		status := s.Informer.Status().Reflector
		if status.Reason != nil && (!holds || time.Since(status.Failing) >= failingLimit) {
			failing, problem = append(failing, s.Informer), fmt.Errorf("%s: %w", s.Selection, status.Reason)
		}
		if lists := status.Phase == watch.PhaseStreaming || status.Phase == watch.PhaseListing; lists && time.Since(status.LastEvent) < failingLimit {
			stalls = false
		}
	}
	if problem == nil && stalls {
		problem = errors.New("the lists for a new term make no progress")
	}
	return failing, problem
}

// dropChangesHandledElsewhere drops the changes that other processes have had time for.
func (c *Controller) dropChangesHandledElsewhere() {
	c.mu.Lock()
	defer c.mu.Unlock()
	const samples = int(keepWorked / forgetInterval)
	standsBy := false
	for i := range c.shards {
		s, last := &c.shards[i], c.options.Replicas.LastWorked(i)
		if n := len(s.worked); s.term != nil {
			s.worked = nil
		} else if standsBy = true; n == 0 || last.After(s.worked[n-1]) {
			s.worked = append(s.worked[max(0, n-samples):], last)
		}
	}
	if !standsBy {
		return
	}
	for k, n := range c.entries {
		s := c.shardOf(k)
		if s.term != nil || n.running != nil {
			continue
		}
		isOld := func(at time.Time, ours bool) bool {
			return len(s.worked) > samples && at.Before(s.worked[0]) || !ours && time.Since(at) > keepAtMost
		}
		n.removals = slices.DeleteFunc(n.removals, func(gone *removal) bool { return isOld(gone.at, gone.ours) })
		n.causes = slices.DeleteFunc(n.causes, func(cause observe.Cause) bool { return isOld(cause.Queued, false) })
		c.updateEntryState(k, n)
	}
}
