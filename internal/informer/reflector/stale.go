package reflector

import (
	"time"

	"github.com/gocampus/hark/watch"
)

// defaultStaleAfter is longer than the longest default pause, so one failure
// never makes a sink stale.
const defaultStaleAfter = 40 * time.Second

// IsStale reports watch.Status.Stale. It takes no lock.
func (r *Reflector) IsStale() bool { return r.isStale.Load() }

// IsKindGone reports whether the server's last answer was that it lacks the
// kind. A server that starts may say so too, so it is certain only after a
// while. IsKindGone takes no lock.
func (r *Reflector) IsKindGone() (isGone, isCertain bool) {
	since := r.goneSince.Load()
	return since != nil, since != nil && time.Since(*since) >= defaultStaleAfter
}

// noteFailure starts the timer that marks the sink stale, unless it is running
// already.
func (l *loop) noteFailure(err *watch.Error) {
	switch {
	case isKindGone(err):
		// The server works, and has confirmed that the kind is gone. So the sink is
		// not behind it.
		l.r.goneSince.CompareAndSwap(nil, new(time.Now()))
		l.endStaleness()
		if _, isCertain := l.r.IsKindGone(); isCertain && l.r.options.OnStale != nil {
			l.r.options.OnStale()
		}
	case err == errContradiction, l.endFailure != nil, !l.m.synced:
		// No new timer is needed: the server still answers, or the timer has been
		// started before, or the sink has no state yet that could be stale.
	default:
		expired := make(chan struct{})
		timer := time.AfterFunc(l.staleAfter(err), func() {
			defer close(expired)
			l.r.setStale(true)
		})

		// If the timer has fired, wait for its function. It could otherwise mark the
		// sink stale after the recovery.
		l.endFailure = func() {
			if !timer.Stop() {
				<-expired
			}
		}
	}
}

// staleAfter returns the time from a first failure until the sink is stale. If
// lists take the place of watches, the pause before the next list is no
// failure.
func (l *loop) staleAfter(err *watch.Error) time.Duration {
	limit := positiveOr(l.r.options.StaleAfter, defaultStaleAfter)
	if l.followsByLists {
		return 2 * limit
	}

	// A silent request has been failing for minutes by the time it is noticed. So
	// only the next one gets its chance.
	if err == errSilent {
		return min(limit, 2*healthyWatch)
	}
	return limit
}

// noteSuccess records that the sink follows the server.
func (l *loop) noteSuccess() {
	l.isServerSilent = false
	l.r.goneSince.Store(nil)
	l.endStaleness()
}

// endStaleness stops the timer of noteFailure, and clears the stale flag.
func (l *loop) endStaleness() {
	if l.endFailure == nil {
		return
	}

	l.endFailure()
	l.endFailure = nil
	l.r.setStale(false)
}

// provesCurrent reports whether the sink follows the server after an input. It
// must be called before the machine's step.
func (l *loop) provesCurrent(in input, now time.Time) bool {
	switch l.m.phase {
	case PhaseWatching:
		if in.kind == closed {
			return l.m.watchEndIsNormal(now)
		}

		// A watch that resumes begins with all that it has missed, so the sink is
		// current only when no further event is waiting.
		isEvent := in.kind == received && in.event.Err == nil
		return isEvent && !in.event.More
	case PhaseChecking:
		return in.kind == pageEnded && in.version == l.m.resume
	}
	return false
}

// setStale sets the stale flag, and calls OnStale if that changes it.
func (r *Reflector) setStale(isStale bool) {
	was := r.isStale.Swap(isStale)
	if was != isStale && r.options.OnStale != nil {
		r.options.OnStale()
	}
}

// noteFollowsByLists sets followsByLists. It must be called before the machine's
// step.
func (l *loop) noteFollowsByLists(in input, now time.Time) {
	switch {
	case in.kind == pageEnded && l.endFailure != nil:
		l.followsByLists = true
	case l.m.watchWasHealthy(now):
		l.followsByLists = false
	}
}
