package controller

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/telemetry/keystatus"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// Status returns a snapshot of the controller for observers and health probes.
// Its fields are read one after the other, so they may be from slightly
// different moments.
func (c *Controller) Status() telemetry.Status {
	s := telemetry.Status{
		Name:         c.options.Name,
		FieldManager: c.options.FieldManager,
		Synced:       chans.IsClosed(c.synced),
		Replicas:     c.replicasStatus(),
		Queue:        c.queue.Stats(),
	}
	keystatus.AddPool(&s, c.pool.Stats())

	// Count the keys whose own writes keep triggering them, and name the objects
	// that another writer keeps changing back.
	s.Looping = len(c.loops.slowed.pruneAndList())
	s.Fights = c.fights.status()

	for _, source := range c.distinctSources() {
		// The status has room for one kind, so it shows the first primary one.
		if source.Primary && s.Kind.GVK.Empty() {
			s.Kind = source.Selection.Kind()
		}
		s.Informers = append(s.Informers, source.status())
	}
	s.Waiting = describeWait(&s)
	return s
}

// status returns the state of the source's informer.
func (s *Source) status() telemetry.Informer {
	status := s.Informer.Status()
	return telemetry.Informer{
		Name:    s.Selection.NameUnder(status.Scope),
		Kind:    s.Selection.Kind(),
		Options: s.Selection.Options(),
		Status:  status,
		All:     s.Informer.Store().All(),
	}
}

// describeWait describes what a controller is waiting for: a first list, or
// else a stale cache. It returns "" if there is nothing to wait for.
func describeWait(s *telemetry.Status) string {
	isUnlisted := func(i telemetry.Informer) bool {
		return !i.Reflector.Synced && !i.Options.Optional
	}
	if !s.Synced || slices.ContainsFunc(s.Informers, isUnlisted) {
		return telemetry.WaitingFor(s.Informers)
	}
	return describeStaleKind(s.Informers)
}

// describeStaleKind describes a required kind none of whose watches is up to
// date, or returns "" if there is none. One working watch is enough, because
// the failure of a namespace stops only the keys that need it. A kind is not
// required if it is optional, or may be read while it is stale.
func describeStaleKind(informers []telemetry.Informer) string {
	isUsable := map[schema.GroupKind]bool{}
	for _, i := range informers {
		isCurrent := func(w informer.WatchStatus) bool { return !w.Stale && !w.Unavailable }
		isDispensable := i.Options.Optional || i.Options.AllowStale
		isUpToDate := !i.Reflector.Stale || slices.ContainsFunc(i.Watches, isCurrent)
		if isDispensable || isUpToDate {
			isUsable[i.Kind.GVK.GroupKind()] = true
		}
	}

	for _, i := range informers {
		if !isUsable[i.Kind.GVK.GroupKind()] {
			return fmt.Sprintf("waiting for the stale cache of %s: %v", i.Name, i.Reflector.Reason)
		}
	}
	return ""
}

// replicasStatus returns the state of the Leases as this controller sees it.
// There is one Lease for each shard, a subset of the keys. The Elector counts a
// Lease as working as soon as the process leads. But the controller first
// brings its caches up to date, so here the Lease counts only when the
// controller's Term has opened.
func (c *Controller) replicasStatus() membership.Status {
	if c.options.Replicas == nil {
		return membership.Status{}
	}

	status := c.options.Replicas.Status()
	c.mu.Lock()
	defer c.mu.Unlock()
	for shard, t := range c.terms {
		hasOpened := t != nil && t.state != catchingUp
		if status.Leases[shard].Working && !hasOpened {
			c.markNotWorking(&status, shard)
		}
	}
	return status
}

// markNotWorking corrects the status of a shard that the process leads, but on
// which this controller does not work. The caller holds mu.
func (c *Controller) markNotWorking(status *membership.Status, shard int) {
	lease := &status.Leases[shard]
	lease.Working = false
	lease.Vacant = true

	// The Elector's time is that of the whole process. If this controller's term
	// has begun or ended since, show that time instead. If it has ended, the
	// controller has handed its work over while the process still leads.
	hasHandedOver := false
	if changed := c.termChanged[shard]; changed.After(lease.Changed) {
		lease.Changed = changed
		hasHandedOver = c.terms[shard] == nil
	}

	// Keep the Elector's reason only if it explains why the controller does not
	// work. A failed renewal, for example, is not why a term has yet to open.
	explainsHandOver := hasHandedOver && lease.Reason != ""
	if lease.Reason != membership.ReasonNotSynced && !explainsHandOver {
		lease.Reason = membership.ReasonCatchingUp
		lease.Message = "this process has the lease, and makes its caches current before it works"
	}
}

// Parked returns the last reconcile of each key that has failed for good, the
// oldest first.
func (c *Controller) Parked() []workqueue.Attempt[watch.Key] {
	var attempts []workqueue.Attempt[watch.Key]
	for _, attempt := range c.pool.Parked() {
		attempts = append(attempts, withPlainKey(attempt))
	}
	return attempts
}

// Keys returns the keys of a resource that are queued, delayed, running or
// parked, or that another process works on. See telemetry.Controller.Keys.
func (c *Controller) Keys(resource string) []telemetry.KeyStatus {
	var keys []telemetry.KeyStatus
	seen := map[Key]bool{} // the first state that is added for a key wins
	add := func(k Key, s telemetry.KeyStatus) {
		if k.Resource != resource || seen[k] {
			return
		}
		seen[k] = true
		s.Key = k.Key
		c.observers.describe(k, &s)
		keys = append(keys, s)
	}

	for k, s := range keystatus.All(c.pool) {
		add(k, s)
	}

	// With leader election, a key may also belong to another process, or wait for
	// its term to open. The queue knows neither.
	if c.options.Replicas == nil {
		return keys
	}
	status := c.options.Replicas.Status()
	for _, k := range c.ObjectKeys() {
		switch c.stateOutsideQueue(k) {
		case telemetry.Queued:
			add(k, telemetry.KeyStatus{State: telemetry.Queued})
		case telemetry.Elsewhere:
			holder := status.Leases[c.shardOf(k)].Holder
			if holder == status.Identity {
				// The Lease still names this process, but it does not work on the key,
				// so there is nobody to point to.
				holder = ""
			}
			add(k, telemetry.KeyStatus{State: telemetry.Elsewhere, Holder: holder})
		}
	}
	return keys
}

// stateOutsideQueue returns the state of a key that the queue does not have.
// The key is Elsewhere if this process lacks its Lease. It is Queued if its
// term is about to open, because a term begins by queueing every key. Otherwise
// the key is idle, and the result is "".
func (c *Controller) stateOutsideQueue(k Key) telemetry.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch t := c.termOf(k); {
	case t == nil:
		return telemetry.Elsewhere
	case t.state == catchingUp:
		return telemetry.Queued
	}
	return ""
}
