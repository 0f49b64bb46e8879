package replicas

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// Member is a part of a process that works under its Leases, such as a controller.
type Member struct {
	elector *Elector
	lead    func(context.Context, *Term)
	leads   sync.WaitGroup // counts the calls of lead; it grows only under Elector.mu, before Leave

	// Elector.mu guards these fields.

	problem error // nil while the member is ready
	// newcomer is set if the member has joined while the process held a Lease, until it is ready for the
	// first time. The problem of a newcomer does not make the process unready.
	newcomer bool
	// terms has the last term of each shard that the member got, or nil.
	terms []*Term
}

var (
	errStarting = errors.New("still starting")
	errNoMember = errors.New("no controller or other member is running")
)

// Join adds a Member, which is not ready at first. It may be called at any time.
//
// lead is called for each Term, in a goroutine of its own. A member gets the terms of the Leases that
// the process holds as soon as it is ready. The context ends with the cause ErrLeaseLost when the right
// to work ends. After Term.Ending, the Lease is renewed until the lead calls of all members have
// returned. The next term of a shard also waits for these calls.
func (e *Elector) Join(lead func(ctx context.Context, t *Term)) *Member {
	e.mu.Lock()
	defer e.mu.Unlock()
	m := &Member{elector: e, lead: lead, problem: errStarting, terms: make([]*Term, len(e.shards))}
	holdsLease := slices.ContainsFunc(e.shards, func(s *shard) bool { return s.machine.IsRecordedHolder() })
	m.newcomer = holdsLease && !e.stopping
	e.members = append(e.members, m)
	e.updateReadiness()
	return m
}

// Leave removes the member. It closes Term.Ending of the member's terms, and waits for its lead calls. So
// lead must not call it. The other members keep their terms. A further call only waits.
func (m *Member) Leave() {
	e := m.elector
	e.mu.Lock()
	e.members = slices.DeleteFunc(e.members, func(other *Member) bool { return other == m })
	for _, t := range m.terms {
		if t != nil && t.shard.term == t.shared {
			t.end()
		}
	}
	e.stopIfUnused() // so that a process that stops does not first mark its Leases as not ready
	e.updateReadiness()
	e.mu.Unlock()
	m.leads.Wait()
}

// SetReady sets why the member cannot work. nil means that its caches are synced and follow
// the server. The status shows a problem with the reason NotSynced. SetReady does not block.
//
// A process is ready if it has members, and all are ready. A member that joins while the process holds a
// Lease counts only from its first SetReady(nil), so it disturbs no work while it starts.
//
// A process that is not ready keeps its Leases and terms until a ready process asks for them. It asks for
// none. If one of its members is ready, it takes a Lease that has been free for 5 s.
func (m *Member) SetReady(problem error) {
	e := m.elector
	e.mu.Lock()
	defer e.mu.Unlock()
	changed := (problem == nil) != (m.problem == nil)
	m.problem = problem
	if problem == nil {
		m.newcomer = false
	}
	if changed {
		e.updateReadiness()
	}
}

// hasReadyMember reports whether this process could do some work. The caller holds mu.
func (e *Elector) hasReadyMember() bool {
	return slices.ContainsFunc(e.members, func(m *Member) bool { return m.problem == nil })
}

// notReadyReason returns why this process is not ready, or nil. The caller holds mu.
func (e *Elector) notReadyReason() error {
	if len(e.members) == 0 {
		return errNoMember
	}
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

// updateReadiness passes the readiness of the members to the shards, and gives the running terms to the
// members that have become ready. The caller holds mu.
func (e *Elector) updateReadiness() {
	if e.stopping {
		return
	}
	now := time.Now()
	ready := e.notReadyReason() == nil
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
