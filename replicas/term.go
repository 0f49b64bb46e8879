package replicas

import (
	"context"
	"errors"
	"time"
)

// Member is a part of a process that works under its Leases, such as a controller.
type Member struct {
	elector *Elector
	lead    func(context.Context, *Term)
	problem error // nil while the member is ready; guarded by Elector.mu
}

var errStarting = errors.New("still starting")

// Join adds a Member, which is not ready at first. It panics if Run has been called.
//
// lead is called for each Term, in a goroutine of its own. Its context ends with the cause
// ErrLeaseLost when the right to work ends. After Term.Ending, the Lease is renewed until
// the lead calls of all members have returned. Then it is released. The next term of a
// shard also waits for these calls.
func (e *Elector) Join(lead func(ctx context.Context, t *Term)) *Member {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.started {
		panic("replicas: Elector.Join was called after Run")
	}
	m := &Member{elector: e, lead: lead, problem: errStarting}
	e.members = append(e.members, m)
	e.updateReadiness()
	return m
}

// SetReady sets why the member cannot work. nil means that its caches are synced and follow
// the server. The status shows a problem with the reason NotSynced. SetReady does not block.
//
// A process takes Leases only while all members are ready. Otherwise it keeps its Leases
// and terms until a ready process asks for them.
func (m *Member) SetReady(problem error) {
	e := m.elector
	e.mu.Lock()
	defer e.mu.Unlock()
	changed := (problem == nil) != (m.problem == nil)
	m.problem = problem
	if changed {
		e.updateReadiness()
	}
}

// notReadyReason returns why this process is not ready, or nil. The caller holds mu.
func (e *Elector) notReadyReason() error {
	for _, m := range e.members {
		if m.problem != nil {
			return m.problem
		}
	}
	return nil
}

// updateReadiness passes the readiness of the members to the shards. The caller holds mu.
func (e *Elector) updateReadiness() {
	now := time.Now()
	for _, s := range e.shards {
		s.machine.SetReady(e.notReadyReason() == nil)
		s.updateTerm(now)
		s.wakeUp()
	}
	e.balance(now)
}

// Term is one uninterrupted right to work on one shard. All members share it: do not
// modify it. Its methods do not block.
type Term struct {
	// Shard is the result of Elector.ShardOf for the keys of the term.
	Shard int
	// Resumed is set if this process had the previous term and has kept the Lease, but
	// renewed it late. No other process can have worked on the shard since.
	Resumed bool

	shard    *shard
	ending   chan struct{}
	cancel   context.CancelCauseFunc
	acquired time.Time // of the Lease when the term began; it changes with each new holder

	// Guarded by Elector.mu.
	handsOver   bool  // ending is closed
	transitions int32 // of the first Lease, when the term was last valid
}

// Ending is closed when a clean hand-over begins: the context of Run has ended, or the
// shard moves. A hand-over always ends the term. The loss of the Lease does not close Ending.
func (t *Term) Ending() <-chan struct{} { return t.ending }

// Valid reports whether the right to work still exists, as it does during a hand-over. It
// reads the clock, so it is correct just after the process was paused. If it returns
// false, the term's context has ended.
func (t *Term) Valid() bool {
	s := t.shard
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); s.term == t && !s.mayWork(now) {
		s.updateTerm(now)
	}
	return s.term == t
}

// LetExpire says that work of the term still runs although its lead call is about to return. If the Elector is
// stopping, it then neither renews nor releases the Lease. So other processes wait until the Lease has expired,
// and this process has that time to exit. LetExpire has no effect on a shard that moves while the Elector runs.
func (t *Term) LetExpire() {
	s := t.shard
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		s.expires = true
	}
}

func (s *shard) mayWork(now time.Time) bool {
	return s.machine.HoldsLease(now) && s.shards[0].machine.LayoutAgreed(now)
}

// mayBeginTerm reports whether a term may begin. The lead calls of the previous one must have returned.
// A process that is not ready may only continue its previous term.
func (s *shard) mayBeginTerm(now time.Time) bool {
	if !s.mayWork(now) {
		return false
	}
	if s.machine.Draining() || s.machine.ActiveWork() > 0 {
		return false
	}
	return s.notReadyReason() == nil || s.continuesPreviousTerm()
}

// updateTerm begins, hands over or ends the term, and updates the status. The caller holds mu.
func (s *shard) updateTerm(now time.Time) {
	t := s.term
	switch {
	case t == nil:
		if s.mayBeginTerm(now) {
			s.beginTerm(now)
		}
	case !s.mayWork(now):
		t.cancel(ErrLeaseLost)
		s.term = nil
		s.previous = t
	case s.machine.Draining() && !t.handsOver:
		t.handsOver = true
		close(t.ending)
	}
	if s.term != nil {
		s.term.transitions = s.shards[0].machine.Record().Transitions
	}
	if status := s.status(now); status != s.lastStatus {
		s.logStatusChange(status)
		s.lastStatus = status
		close(s.changed)
		s.changed = make(chan struct{})
	}
}

// continuesPreviousTerm reports whether no other process can have worked since the previous term.
func (s *shard) continuesPreviousTerm() bool {
	t := s.previous
	if t == nil || t.handsOver {
		return false
	}
	keptLease := t.acquired.Equal(s.machine.Record().Acquired)
	if !keptLease {
		return false
	}
	// A process with another layout does not need this Lease. But a change to that layout
	// and back takes two new holders of the first Lease.
	holders := s.shards[0].machine.Record().Transitions - t.transitions
	return holders == 0 || holders == 1
}

// beginTerm calls lead of each member. The machine counts each call as active work.
func (s *shard) beginTerm(now time.Time) {
	ctx, cancel := context.WithCancelCause(context.Background())
	t := &Term{
		Shard:    s.index,
		Resumed:  s.continuesPreviousTerm(),
		shard:    s,
		ending:   make(chan struct{}),
		cancel:   cancel,
		acquired: s.machine.Record().Acquired,
	}
	s.term = t
	for _, m := range s.members {
		s.machine.BeginWork(now)
		go func() {
			defer s.updateMachine(func(time.Time) { s.machine.EndWork() })
			m.lead(ctx, t)
		}()
	}
	s.wakeUp() // run ends the term at its deadline
}
