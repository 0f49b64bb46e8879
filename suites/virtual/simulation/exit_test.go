package simulation

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/testing/rig"
)

// A replica that has worked and then loses its last Lease must end, and no other
// replica may. The kubelet then restarts it.

const (
	// exitTime is how long after the start of an outage Run must have returned. A
	// second later, client-go could take the Lease.
	exitTime = leaseDuration - time.Second

	// handOverPatience is how long a leader refuses a hand-over that ends it.
	handOverPatience = time.Minute

	// The kubelet forgets the restarts of a container that has run for healthyTime.
	healthyTime = 10 * time.Minute
)

// exit ends a replica whose Run has returned ErrLeaseLost. It stays in
// scenario.live until restartExited replaces it.
func (r *replica) exit(err error) {
	r.locked(func() {
		if r.dead {
			return
		}
		r.logf("%s exits: %v", r.name, err)
		r.checkExit(err)

		if r.now()-r.started >= healthyTime {
			r.restarts = 0
		}
		r.restartAt = r.now() + rig.RestartPause(r.restarts)
	})
	r.kill()
}

// checkExit checks that a replica has a reason to exit. The caller holds mu.
func (r *replica) checkExit(err error) {
	now := r.now()
	wasCutOff := r.happened(now-leaseDuration, now, linkFault)
	wasUnready := r.Shards == 1 && now-r.started >= handOverPatience &&
		r.happened(now-handOverPatience-recoveryTime, now-handOverPatience+startTime, watchFault, linkFault)
	if !wasCutOff && !wasUnready {
		r.violations.add("needless exit", "%s at %v: %v", r.name, now, err)
	}
}

// restartExited replaces the replicas whose pause after an exit is over. It
// returns true if one is still waiting.
func (s *scenario) restartExited() (isWaiting bool) {
	for _, old := range slices.Clone(s.live) {
		var at time.Duration
		s.locked(func() { at = old.restartAt })
		switch {
		case at == 0:
		case s.now() < at:
			isWaiting = true
		default:
			s.live = slices.DeleteFunc(s.live, func(r *replica) bool { return r == old })
			s.join(old.link.reopen())
			s.locked(func() { s.newestReplica.restarts = old.restarts + 1 })
		}
	}
	return isWaiting
}

// allocate gives a reconcile the next free number, as an operator gives out
// addresses. It reads what is in use once, and from then on trusts its memory. That
// is correct only without shards, which come back after a planned move. The caller
// holds mu.
func (r *replica) allocate(call *reconcile) {
	if r.Shards > 1 {
		return
	}
	if r.calls == 0 {
		r.nextFree = r.allocated
	}

	if r.nextFree < r.allocated {
		r.violations.add("memory from before another leader", "%v gives out %d again", call, r.nextFree)
	}
	r.nextFree++
	r.allocated = max(r.allocated, r.nextFree)
}

// cutOffDuring changes a parent at rest, and cuts all replicas off during the long
// reconcile or cleanup that follows. The fault ends before the Leases expire, but
// too late for their holders. It then checks the result.
func (s *scenario) cutOffDuring(parent id, change func(*state)) {
	s.beginLongWork(parent, change)

	var leaders []*replica
	for _, r := range s.live {
		s.locked(func() {
			if r.calls > 0 && r.holdsAnyLease() {
				leaders = append(leaders, r)
			}
		})
		s.inject(r, refused, "", s.workLimit())
	}

	time.Sleep(exitTime)
	s.locked(func() {
		for _, r := range leaders {
			if !r.dead {
				s.violations.add("former leader goes on", "%s at %v", r.name, s.now())
			}
		}
	})
	s.rest()
}

// failLeaseDuring lets only the Lease of a parent's shard fail during a long reconcile.
// Its holder goes on if it has other shards, but must cancel that reconcile.
func (s *scenario) failLeaseDuring(parent id) {
	s.beginLongWork(parent, flip)
	lease := leaseOf(s.shardOf(parent))
	s.recordFault(linkFault, s.workLimit(), "the requests for the Lease %s fail", lease)
	for _, r := range s.live {
		r.link.inject(broken, lease, s.workLimit())
	}

	time.Sleep(s.workLimit() + 100*time.Millisecond)
	s.locked(func() {
		for _, call := range s.reconciles[parent] {
			if call.outcome == running && s.now()-call.at > s.workLimit() {
				s.violations.add("work without the Lease", "%v is not cancelled at %v", call, s.now())
			}
		}
	})
	s.rest()
}

// beginLongWork changes a parent, and makes the next call in each replica outlast its Lease.
func (s *scenario) beginLongWork(parent id, change func(*state)) {
	s.locked(func() {
		for _, r := range s.live {
			r.delay = 2 * renewDeadline
		}
	})
	s.edit(parent, change)
	time.Sleep(500 * time.Millisecond)
}

// holdsAnyLease reports whether the server has a Lease that names the replica.
func (r *replica) holdsAnyLease() bool {
	for shard := range r.Shards {
		if r.currentTerm(shard).holder == r.name {
			return true
		}
	}
	return false
}
