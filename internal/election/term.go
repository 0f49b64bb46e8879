package election

import (
	"context"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/support/chans"
)

// sharedTerm is a "term": a period in which the process holds the Lease of one
// shard without interruption, and so may work on its keys. All members, which
// are the controllers that have joined the Elector, share the term. The lead
// function of each is called at most once for it.
//
// A term ends in one of two ways. If the Lease is lost, the term's context is
// cancelled at once. In a hand-over, the members are asked to finish, and the
// term lasts until they have done so and the Lease is released.
//
// Elector.mu guards the fields.
type sharedTerm struct {
	ctx    context.Context // of the lead calls
	cancel context.CancelCauseFunc

	// acquired is the Lease's acquireTime when the term began. Each new holder
	// changes that time.
	acquired time.Time

	// resumed is set if the term continues shard.previous, because no other
	// process can have worked in between.
	resumed bool

	// handsOver is set once a hand-over has begun. No further member gets the
	// term after that.
	handsOver bool

	// transitions is the leaseTransitions of the first Lease when the term was
	// last valid: see continuesPreviousTerm.
	transitions int32
}

// memberTerm is the part that one member has in a sharedTerm. It implements
// membership.Lease.
type memberTerm struct {
	shard  *shard
	shared *sharedTerm
	ending chan struct{} // see membership.Lease.Ending
}

// Ending implements membership.Lease.
func (t *memberTerm) Ending() <-chan struct{} { return t.ending }

// closeEnding asks the member to finish. Both a hand-over and Leave call it, so
// the channel may be closed already. The caller holds Elector.mu.
func (t *memberTerm) closeEnding() {
	if !chans.IsClosed(t.ending) {
		close(t.ending)
	}
}

// Valid implements membership.Lease.
func (t *memberTerm) Valid() bool {
	s := t.shard
	s.mu.Lock()
	defer s.mu.Unlock()

	// End the term here if its deadline has passed. The timer of shard.run may
	// not have fired yet if the process was paused.
	if now := time.Now(); s.term == t.shared && !s.mayWork(now) {
		s.updateTerm(now)
	}
	return s.term == t.shared
}

// LetExpire implements membership.Lease.
func (t *memberTerm) LetExpire() (finished func()) {
	s := t.shard
	s.mu.Lock()
	defer s.mu.Unlock()

	s.stuckWork++
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stuckWork--
	})
}

// mayWork reports whether this process holds the shard's Lease, and agrees with
// the others on how the keys are divided (the "layout"). The caller holds mu.
func (s *shard) mayWork(now time.Time) bool {
	return s.machine.HoldsLease(now) && s.shards[0].machine.LayoutAgreed(now)
}

// mayBeginTerm reports whether a term may begin. The caller holds mu.
func (s *shard) mayBeginTerm(now time.Time) bool {
	if !s.mayWork(now) {
		return false
	}

	// No term begins while the Lease is being given up, or before the lead calls
	// of the previous term have returned.
	if s.machine.Draining() || s.machine.ActiveWork() > 0 {
		return false
	}

	// A process that is not ready keeps the work that it has, so a late renewal
	// must not take its term away for good.
	return s.hasReadyMember() || s.continuesPreviousTerm()
}

// updateTerm begins, hands over or ends the term, and updates the status. The
// caller holds mu.
func (s *shard) updateTerm(now time.Time) {
	t := s.term
	switch {
	case t == nil:
		if s.mayBeginTerm(now) {
			s.beginTerm(now)
		}
	case !s.mayWork(now):
		// A hand-over ends here too, with the release. Its lead calls have
		// returned by then, so none of them sees this cause.
		t.cancel(ErrLeaseLost)
		s.term = nil
		s.previous = t

		// Each interruption of the work has its own warning.
		s.reconnect.isReported = false
	case s.machine.Draining() && !t.handsOver:
		s.beginHandOver(t)
	}

	// Remember how far the first Lease had got while the term was valid, for
	// continuesPreviousTerm.
	if s.term != nil {
		s.term.transitions = s.shards[0].machine.Record().Transitions
	}

	s.updateStatus(now)
}

// beginHandOver asks the members to finish. The term stays valid meanwhile.
func (s *shard) beginHandOver(t *sharedTerm) {
	t.handsOver = true
	for _, m := range s.members {
		if s.isLastTermOf(t, m) {
			m.terms[s.index].closeEnding()
		}
	}
}

// continuesPreviousTerm reports whether no other process can have worked since
// the previous term.
func (s *shard) continuesPreviousTerm() bool {
	t := s.previous

	// A term that was being handed over cannot continue, because its members were
	// told to finish.
	if t == nil || t.handsOver {
		return false
	}

	// Each new holder changes the acquireTime, even if it has held the Lease
	// before.
	keptLease := t.acquired.Equal(s.machine.Record().Acquired)
	if !keptLease {
		return false
	}

	// Keeping this Lease is not enough, because a process that divides the keys
	// in another way may have worked on the same keys under other Leases. For
	// that, the first Lease must have changed hands twice: once to that process,
	// and once to a process that restored the present layout.
	//
	// A negative difference proves nothing, because the first Lease was then
	// created again or restored from a backup.
	transitions := s.shards[0].machine.Record().Transitions - t.transitions
	return transitions == 0 || transitions == 1
}

// beginTerm begins a term, and gives it to the members. The caller holds mu.
func (s *shard) beginTerm(now time.Time) {
	ctx, cancel := context.WithCancelCause(context.Background())
	s.term = &sharedTerm{
		ctx:      ctx,
		cancel:   cancel,
		acquired: s.machine.Record().Acquired,
		resumed:  s.continuesPreviousTerm(),
	}

	// The holder has not changed, so recordMove will not list the interruption.
	if s.term.resumed {
		s.addMove(membership.Move{
			Time:   now,
			Lease:  s.String(),
			To:     s.options.Identity,
			Reason: membership.MoveResumed,
		})
	}

	s.shareTerm(now)

	// run must set its timer to the deadline of the new term.
	s.wakeUp()
}

// shareTerm starts a call of lead for each ready member that does not have the
// current term yet. A member that is not ready gets the term only if it
// continues that member's previous one. The machine counts each call as active
// work, and does not release the Lease before the call has returned. The caller
// holds mu.
func (s *shard) shareTerm(now time.Time) {
	shared := s.term
	if shared == nil {
		return
	}

	for _, m := range s.members {
		resumed := shared.resumed && s.isLastTermOf(s.previous, m)
		mayLead := m.problem == nil || resumed
		if !mayLead || s.isLastTermOf(shared, m) {
			continue
		}

		allowed := s.machine.BeginWork(now)
		if !allowed {
			// A hand-over has begun, or the right to work has just run out.
			return
		}

		t := &memberTerm{shard: s, shared: shared, ending: make(chan struct{})}
		m.terms[s.index] = t
		m.leadCalls.Go(func() {
			defer s.updateMachine(func(time.Time) { s.machine.EndWork() })
			m.lead(shared.ctx, &membership.Term{Shard: s.index, Resumed: resumed, Lease: t})
		})
	}
}

// isLastTermOf reports whether t is the last term that m got from the shard.
func (s *shard) isLastTermOf(t *sharedTerm, m *member) bool {
	last := m.terms[s.index]
	return last != nil && last.shared == t
}
