package fault

import (
	"slices"
	"sync"
	"time"
)

// Set holds the active rules. It is safe for concurrent use.
type Set struct {
	mu      sync.Mutex // guards the fields below, and the counts in the rules
	rules   []*activeRule
	applied int
}

// activeRule is a rule in force.
type activeRule struct {
	Rule

	// skip is the number of matching requests that still succeed first. left is
	// the number that still fail after those; it is unused if Times is 0.
	skip, left int
	lifted     chan struct{}
}

// Effect is a rule that applies to a request.
type Effect struct {
	Rule
	lifted <-chan struct{}
}

// Lifted is closed when the rule is lifted. It stays open when the rule is used
// up.
func (e *Effect) Lifted() <-chan struct{} { return e.lifted }

// Inject activates a rule. lift ends it; further calls have no effect.
func (s *Set) Inject(r Rule) (lift func()) {
	in := &activeRule{Rule: r, skip: r.Skip, left: r.Times, lifted: make(chan struct{})}
	s.mu.Lock()
	s.rules = append(s.rules, in)
	s.mu.Unlock()

	return sync.OnceFunc(func() {
		s.mu.Lock()
		s.rules = slices.DeleteFunc(s.rules, func(other *activeRule) bool { return other == in })
		s.mu.Unlock()
		close(in.lifted)
	})
}

// Match returns the effects for a request, oldest rule first, and counts the
// request in each rule that applies.
func (s *Set) Match(q Request) []Effect {
	s.mu.Lock()
	defer s.mu.Unlock()

	var effects []Effect
	for _, in := range s.rules {
		isUsedUp := in.Times > 0 && in.left == 0
		if !in.matches(q) || isUsedUp {
			continue
		}
		if in.skip > 0 {
			in.skip--
			continue
		}

		if in.Times > 0 {
			in.left--
		}
		effects = append(effects, Effect{Rule: in.Rule, lifted: in.lifted})
	}

	s.applied += len(effects)
	return effects
}

// AppliedCount returns how often rules were applied. A request counts once for
// each of its rules.
func (s *Set) AppliedCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied
}

// EventDelay returns the longest delay of events that the active rules give a
// watch. lifted is closed when that rule is lifted. Without such a rule, both
// results are zero.
func (s *Set) EventDelay(q Request) (delay time.Duration, lifted <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, in := range s.rules {
		if in.EventDelay > delay && in.matches(q) {
			delay = in.EventDelay
			lifted = in.lifted
		}
	}
	return delay, lifted
}
