package fault

import (
	"slices"
	"sync"
	"time"
)

// Set holds the rules that are in force on a server, and counts the requests
// that each has affected. The zero Set is empty and ready to use. It is safe
// for concurrent use.
type Set struct {
	mu      sync.Mutex // guards the fields below, and the counts in the rules
	rules   []*Effect  // oldest first
	applied int        // see AppliedCount
}

// Effect is a rule in force. Apply returns copies of those that affect a request.
type Effect struct {
	Rule

	matched int           // the number of requests that the rule has matched
	lifted  chan struct{} // closed once the rule is removed from its Set
}

// Lifted returns a channel that is closed when the rule is lifted. It stays
// open when the rule merely reaches its number of Times.
func (e *Effect) Lifted() <-chan struct{} { return e.lifted }

// Inject activates a rule. lift ends it; further calls have no effect.
func (s *Set) Inject(r Rule) (lift func()) {
	rule := &Effect{Rule: r, lifted: make(chan struct{})}

	s.mu.Lock()
	s.rules = append(s.rules, rule)
	s.mu.Unlock()

	return sync.OnceFunc(func() {
		s.mu.Lock()
		s.rules = slices.DeleteFunc(s.rules, func(other *Effect) bool { return other == rule })
		s.mu.Unlock()
		close(rule.lifted)
	})
}

// Apply counts a request against the Skip and Times of each matching rule, and
// returns the effects for the caller to carry out, oldest rule first.
func (s *Set) Apply(req Request) []Effect {
	s.mu.Lock()
	defer s.mu.Unlock()

	var effects []Effect
	for _, rule := range s.rules {
		if !rule.matches(req) {
			continue
		}

		rule.matched++
		afterSkipped := rule.matched - max(rule.Skip, 0)
		if afterSkipped > 0 && (rule.Times <= 0 || afterSkipped <= rule.Times) {
			effects = append(effects, *rule)
		}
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

// EventDelay returns the longest EventDelay of the rules that match a watch,
// and a channel that is closed when that rule is lifted. Without such a rule,
// both results are zero. Unlike Apply, it does not count the request, so an
// open watch can call it again to learn of new rules.
func (s *Set) EventDelay(req Request) (delay time.Duration, lifted <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, rule := range s.rules {
		if rule.EventDelay > delay && rule.matches(req) {
			delay = rule.EventDelay
			lifted = rule.lifted
		}
	}
	return delay, lifted
}
