package election

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/election/membership"
)

// Member is a controller, or other work, that runs under the Leases of an
// Elector.
//
// The readiness of all members together decides whether the process competes
// for Leases or offers its own to others. Package membership states these rules
// and their reasons, and defines the words shard, term and hand-over.
type Member struct {
	elector *Elector
	// lead is the function that was passed to Join.
	lead func(context.Context, membership.Term)

	// leadCalls counts the running calls of lead. It grows only under Elector.mu
	// while the member is in Elector.members, so Leave can wait for it safely.
	leadCalls sync.WaitGroup

	// Elector.mu guards these fields.

	problem error // nil while the member is ready

	// newcomer is set if the member has joined while the process held a Lease,
	// until it is ready for the first time. The problem of a newcomer does not
	// make the process unready, as long as another member is ready.
	newcomer bool

	// terms holds, for each shard, the last term that the member got, or nil.
	terms []*memberTerm
}

// These errors are the reasons for not being ready that no member reports itself.
var (
	errStarting = errors.New("a controller waits for the first list of a kind")
	errNoMember = errors.New("no controller or other member is running")
)

// Join adds a member, which is not ready until it calls SetReady(nil).
//
// lead is called in a new goroutine for each term, which is a period in which
// the process holds one Lease without interruption. As soon as the member is
// ready, it also gets the terms that have already begun.
//
// If the Lease is lost, the context of lead ends with the cause ErrLeaseLost.
// In a hand-over, the Lease is renewed until lead has returned in all members.
// In both cases, the next term of the shard begins only after these calls have
// returned.
func (e *Elector) Join(lead func(context.Context, membership.Term)) *Member {
	e.mu.Lock()
	defer e.mu.Unlock()

	m := &Member{
		elector: e,
		lead:    lead,
		problem: errStarting,
		terms:   make([]*memberTerm, len(e.shards)),
	}

	// A member that starts late must not make a working process offer its Leases
	// to others while the new caches fill.
	m.newcomer = e.isRecordedInAnyLease() && !e.stopping

	e.members = append(e.members, m)
	e.updateReadiness()
	return m
}

// Leave removes the member. It closes Term.Ending of the member's terms, and
// waits until the member's calls of lead have returned, so calling it from
// lead would deadlock. The other members keep their terms. Leave may be
// called more than once.
func (m *Member) Leave() {
	e := m.elector
	e.mu.Lock()
	e.members = slices.DeleteFunc(e.members, func(other *Member) bool { return other == m })

	// Ask the member to finish the terms that still run. Ending stays open for
	// one that was lost, because it signals only a clean hand-over.
	for _, t := range m.terms {
		if t != nil && t.shard.term == t.shared {
			t.end()
		}
	}

	// stopIfUnused goes before updateReadiness. Otherwise a process that is
	// stopping would mark its Leases as not ready, merely because it has no
	// members left.
	e.stopIfUnused()
	e.updateReadiness()
	e.mu.Unlock()

	// Wait without the lock, which each lead call takes when it ends.
	m.leadCalls.Wait()

	// What a member remembers goes with it, so a process without members may lead
	// again like a new one. Another member may have left, but still be working.
	e.mu.Lock()
	defer e.mu.Unlock()
	isWorking := func(s *shard) bool { return s.machine.ActiveWork() > 0 }
	if len(e.members) == 0 && !slices.ContainsFunc(e.shards, isWorking) {
		e.hasWorked = false
		e.balance(time.Now())
	}
}

// SetReady tells the Elector whether the member can work. problem is nil if
// the member's caches are synced and follow the server. Otherwise it says
// what is wrong, for the LeaseStatus.Message of ReasonNotSynced. Package
// membership describes the effect on the election. SetReady does not block.
func (m *Member) SetReady(problem error) {
	e := m.elector
	e.mu.Lock()
	defer e.mu.Unlock()

	changed := (problem == nil) != (m.problem == nil)
	m.problem = problem
	if problem == nil {
		m.newcomer = false
	}

	// The election depends on whether there is a problem, and not on which one.
	if changed {
		e.updateReadiness()
	}
}

// hasReadyMember reports whether this process could do some work. The caller
// holds mu.
func (e *Elector) hasReadyMember() bool {
	return slices.ContainsFunc(e.members, func(m *Member) bool { return m.problem == nil })
}

// notReadyReason returns why this process is not ready, or nil. The caller holds
// mu.
func (e *Elector) notReadyReason() error {
	if len(e.members) == 0 {
		return errNoMember
	}

	// Newcomers are left out to protect the work of the ready members. Without a
	// ready member there is no such work, so any problem counts.
	if !e.hasReadyMember() {
		return e.members[0].problem
	}

	for _, m := range e.members {
		if m.problem != nil && !m.newcomer {
			return m.problem
		}
	}
	return nil
}

// updateReadiness passes the readiness of the members to the shards, and gives
// the running terms to the members that have become ready. The caller holds mu.
func (e *Elector) updateReadiness() {
	if e.stopping {
		// The Leases are released with the readiness that they have now.
		return
	}

	now := time.Now()
	ready := e.notReadyReason() == nil
	if ready {
		e.askedSince = time.Time{}
	}

	partlyReady := e.hasReadyMember()
	for _, s := range e.shards {
		s.machine.SetReady(ready)
		s.machine.SetPartlyReady(partlyReady)
		s.updateTerm(now)
		s.shareTerm(now)
		s.wakeUp()
	}
	e.balance(now)
}
