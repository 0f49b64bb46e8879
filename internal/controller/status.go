package controller

import (
	"fmt"
	"iter"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/client/watcherr"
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
		Stopping:     c.isDraining.Load(),
		Replicas:     c.replicasStatus(),
		Queue:        c.pool.Queue().Stats(),
	}
	keystatus.AddPool(&s, c.pool.Stats())
	c.reporter.AddStatus(&s)

	for _, source := range c.sourceSet.distinct() {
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
func (s *addedSource) status() telemetry.Informer {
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
		isDispensable := i.Options.Optional || i.Options.AllowStale
		isUpToDate := !i.Reflector.Stale || slices.ContainsFunc(i.Watches, followsServer)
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

// followsServer reports whether a watch is up to date, apart from objects that it
// cannot read. One such object would otherwise make all replicas unready, which
// blocks their rollout and their webhooks.
func followsServer(w informer.WatchStatus) bool {
	hasSkipped := w.Reason != nil && w.Reason.Type == watcherr.BadObject
	return !w.Unavailable && (!w.Stale || hasSkipped)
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
	for shard := range status.Leases {
		lease := &status.Leases[shard]
		if term := c.scheduler.statusOf(shard); lease.Working && !term.hasOpened {
			markNotWorking(lease, term)
		}
	}
	return status
}

// markNotWorking corrects the status of a shard that the process leads, but on
// which this controller does not work.
func markNotWorking(lease *membership.LeaseStatus, term shardStatus) {
	lease.Working = false
	lease.Vacant = true

	// The Elector's time is that of the whole process. If this controller's term
	// has begun or ended since, show that time instead. If it has ended, the
	// controller has handed its work over while the process still leads.
	hasHandedOver := false
	if term.changed.After(lease.Changed) {
		lease.Changed = term.changed
		hasHandedOver = !term.hasTerm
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
func (c *Controller) Parked() []workqueue.Attempt[Key] { return c.pool.Parked() }

// Keys returns the keys of a resource that are queued, delayed, running, parked or
// unfinished, or that another process works on. See telemetry.Controller.Keys.
func (c *Controller) Keys(resource string) []telemetry.KeyStatus {
	// There may be very many, and growing by steps would take most of the time.
	stats := c.pool.Queue().Stats()
	expected := stats.Queued + stats.Delayed + stats.Processing + stats.Parked
	keys := slices.Grow([]telemetry.KeyStatus(nil), expected)

	// The first state that is added for a key wins. Usually no key can come twice, so
	// seen is filled only on demand.
	var seen map[watch.Key]bool
	isListed := func(k Key) bool {
		if seen == nil {
			seen = make(map[watch.Key]bool, expected)
		}
		for _, s := range keys[len(seen):] {
			seen[s.Key] = true
		}
		return seen[k.Key]
	}
	add := func(k Key, s telemetry.KeyStatus, mayBeListed bool) {
		if k.Resource != resource || mayBeListed && isListed(k) {
			return
		}
		s.Key = k.Key
		c.reporter.Describe(k, &s)
		keys = append(keys, s)
	}

	for k, s := range keystatus.All(c.pool) {
		// A key that is parked during the loop comes again at its end.
		add(k, s, s.State == telemetry.Parked)
	}

	// These come after the queue, so that a key that leaves it meanwhile is not missed.
	for k, tries := range c.scheduler.unfinishedKeys() {
		s := telemetry.KeyStatus{State: telemetry.Unfinished, Failing: tries > 0, Tries: tries}
		add(k, s, true /* may be listed */)
	}

	// With leader election, a key may also belong to another process, or wait for
	// its term to open. The queue knows neither.
	if c.options.Replicas == nil {
		return keys
	}
	status := c.options.Replicas.Status()
	for _, k := range c.ObjectKeys() {
		shard := c.scheduler.shardOf(k)
		switch term := c.scheduler.statusOf(shard); {
		case term.hasOpened:
			// The key is idle, unless the queue has it.
		case term.hasTerm:
			// A term begins by queueing every key.
			add(k, telemetry.KeyStatus{State: telemetry.Queued}, true /* may be listed */)
		default:
			holder := status.Leases[shard].Holder
			if holder == status.Identity {
				// The Lease still names this process, but it does not work on the key,
				// so there is nobody to point to.
				holder = ""
			}
			add(k, telemetry.KeyStatus{State: telemetry.Elsewhere, Holder: holder}, true /* may be listed */)
		}
	}
	return keys
}

// NamesByNamespace groups keys for log messages. It iterates over their
// namespaces, each with the names of its keys. The keys must be sorted.
func NamesByNamespace(keys []Key) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		var names []string
		for at, k := range keys {
			names = append(names, k.Name)
			if at+1 < len(keys) && keys[at+1].Namespace == k.Namespace {
				continue
			}
			if !yield(k.Namespace, names) {
				return
			}
			names = nil
		}
	}
}
