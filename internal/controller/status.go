package controller

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/telemetry/keystatus"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// Status returns the current state.
func (c *Controller) Status() telemetry.Status {
	s := telemetry.Status{
		Name:         c.options.Name,
		FieldManager: c.options.FieldManager,
		Synced:       chans.IsClosed(c.synced),
		Replicas:     c.replicasStatus(),
		Queue:        c.queue.Stats(),
	}
	keystatus.AddPool(&s, c.pool.Stats())

	s.Looping = len(c.loops.slowed.all())
	for _, fight := range c.fights.current.all() {
		fight.value.Since = fight.first
		s.Fights = append(s.Fights, fight.value)
	}

	for _, source := range c.distinctSources() {
		if source.Primary && s.Kind.GVK.Empty() {
			s.Kind = source.Selection.Kind()
		}
		selection := source.Selection
		status := source.Informer.Status()
		s.Informers = append(s.Informers, telemetry.Informer{
			Name:    selection.NameUnder(status.Scope),
			Kind:    selection.Kind(),
			Options: selection.Options(),
			Status:  status,
			All:     source.Informer.Store().All(),
		})
	}

	isUnlisted := func(i telemetry.Informer) bool {
		return !i.Reflector.Synced && !i.Options.Optional
	}
	if s.Synced && !slices.ContainsFunc(s.Informers, isUnlisted) {
		s.Waiting = describeStaleKind(s.Informers)
	} else {
		s.Waiting = telemetry.WaitingFor(s.Informers)
	}
	return s
}

// describeStaleKind describes a required kind none of whose watches is up to
// date, or returns "" if there is none. One working watch is enough, because the
// failure of a namespace stops only the keys that need it.
func describeStaleKind(informers []telemetry.Informer) string {
	follows := map[schema.GroupKind]bool{}
	for _, i := range informers {
		isCurrent := func(w informer.WatchStatus) bool { return !w.Stale && !w.Unavailable }
		isDispensable := i.Options.Optional || i.Options.AllowStale
		if isDispensable || !i.Reflector.Stale || slices.ContainsFunc(i.Watches, isCurrent) {
			follows[i.Kind.GVK.GroupKind()] = true
		}
	}

	for _, i := range informers {
		if !follows[i.Kind.GVK.GroupKind()] {
			return fmt.Sprintf("waiting for the stale cache of %s: %v", i.Name, i.Reflector.Reason)
		}
	}
	return ""
}

// replicasStatus returns the state of the Leases. A Lease whose term is not open
// yet is not working.
func (c *Controller) replicasStatus() membership.Status {
	if c.options.Replicas == nil {
		return membership.Status{}
	}

	status := c.options.Replicas.Status()
	c.mu.Lock()
	defer c.mu.Unlock()
	for shard, t := range c.terms {
		l := &status.Leases[shard]
		began := t != nil && t.state != catchingUp
		if !l.Working || began {
			continue
		}

		l.Working = false
		l.Vacant = true
		hasHandedOver := t == nil && c.termChanged[shard].After(l.Changed)
		if c.termChanged[shard].After(l.Changed) {
			l.Changed = c.termChanged[shard]
		}

		// The process still leads, so a failed renewal cannot be the reason why
		// this controller is not working yet.
		reasonApplies := l.Reason == membership.ReasonNotSynced || hasHandedOver && l.Reason != ""
		if !reasonApplies {
			l.Reason = membership.ReasonCatchingUp
			l.Message = "this process has the lease, and makes its caches current before it works"
		}
	}
	return status
}

// Parked returns the last reconcile of each parked key, the oldest first.
func (c *Controller) Parked() []workqueue.Attempt[watch.Key] {
	var attempts []workqueue.Attempt[watch.Key]
	for _, attempt := range c.pool.Parked() {
		attempts = append(attempts, withPlainKey(attempt))
	}
	return attempts
}

// Keys returns the keys of a resource that are not idle, as
// telemetry.Controller.Keys does.
func (c *Controller) Keys(resource string) []telemetry.KeyStatus {
	var keys []telemetry.KeyStatus
	listed := map[Key]bool{}
	add := func(k Key, s telemetry.KeyStatus) {
		if k.Resource != resource || listed[k] {
			return
		}
		listed[k] = true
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
				holder = ""
			}
			add(k, telemetry.KeyStatus{State: telemetry.Elsewhere, Holder: holder})
		}
	}
	return keys
}

// stateOutsideQueue returns the state of a key that the queue does not have, or
// "" if it is idle.
func (c *Controller) stateOutsideQueue(k Key) telemetry.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch t := c.termOf(k); {
	case t == nil, t.state == suspended:
		return telemetry.Elsewhere
	case t.state == catchingUp:
		return telemetry.Queued
	}
	return ""
}
