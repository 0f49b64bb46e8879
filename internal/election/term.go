package election

import (
	"context"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/election/membership"
)

// sharedTerm is one uninterrupted right of the process to work on one shard. All
// members share it: the lead function of each is called once for the term.
//
// A term ends in one of two ways. If the Lease is lost, its context is cancelled
// at once. In a hand-over, the members are asked to finish, and the term lasts
// until they have done so and the Lease is released. Elector.mu guards it.
type sharedTerm struct {
	ctx    context.Context // of the lead calls
	cancel context.CancelCauseFunc

	// acquired is the Lease's acquireTime when the term began. Each new holder
	// changes that time.
	acquired time.Time

	// resumed is set if no other process can have worked since shard.previous.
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
	ending chan struct{}
}

// Ending implements membership.Lease.
func (t *memberTerm) Ending() <-chan struct{} { return t.ending }

// end closes Ending. The caller holds Elector.mu.
func (t *memberTerm) end() {
	if !chans.IsClosed(t.ending) {
		close(t.ending)
	}
}

// Valid implements membership.Lease.
func (t *memberTerm) Valid() bool {
	s := t.shard
	s.mu.Lock()
	defer s.mu.Unlock()

	// Do not rely on the shard's timer, which may not have fired yet if the
	// process was paused.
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

	s.unfinished++
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unfinished--
	})
}

// mayWork reports whether this process holds the shard's Lease, and agrees with
// the others on how the keys are divided (the "layout"). The caller holds mu.
func (s *shard) mayWork(now time.Time) bool {
	return s.machine.HoldsLease(now) && s.shards[0].machine.LayoutAgreed(now)
}

// mayBeginTerm reports whether a term may begin. The lead calls of the previous
// one must have returned. A process without a ready member may only continue its
// previous term.
func (s *shard) mayBeginTerm(now time.Time) bool {
	if !s.mayWork(now) {
		return false
	}
	if s.machine.Draining() || s.machine.ActiveWork() > 0 {
		return false
	}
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
	case s.machine.Draining() && !t.handsOver:
		s.beginHandOver(t)
	}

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
			m.terms[s.index].end()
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

	// Keeping this Lease is not enough. A process with another layout may have
	// worked on the same keys under other Leases. For that it must have taken the
	// first Lease, and another process must have taken it back to restore the
	// layout. So fewer than two transitions rule it out. A negative number proves
	// nothing, because the Lease was then created again or restored.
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

// shareTerm calls lead of the ready members that do not have the term yet. A
// member that is not ready may only continue its previous term. The machine
// counts each call as active work. The caller holds mu.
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
			// The hand-over has begun.
			return
		}

		t := &memberTerm{shard: s, shared: shared, ending: make(chan struct{})}
		m.terms[s.index] = t
		m.leads.Go(func() {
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
