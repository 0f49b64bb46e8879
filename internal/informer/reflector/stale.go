package reflector

import (
	"time"

	"github.com/gocampus/hark/watch"
)

// A sink is stale when requests have failed for so long that it may be far
// behind the server. The first failure starts a timer that marks it so, and any
// evidence that the sink follows the server again stops the timer and clears
// the mark.

// defaultStaleAfter is longer than the longest default pause, so one failure
// never makes a sink stale.
const defaultStaleAfter = 40 * time.Second

// IsStale returns Status.Stale without taking a lock.
func (r *Reflector) IsStale() bool { return r.isStale.Load() }

// IsKindGone reports whether the server's last answer was that it lacks the
// kind. A server that starts may say so too, so it is certain only after a
// while. IsKindGone takes no lock.
func (r *Reflector) IsKindGone() (isGone, isCertain bool) {
	since := r.goneSince.Load()
	return since != nil, since != nil && time.Since(*since) >= defaultStaleAfter
}

// isFailing reports whether a failure started the timer, with no success since.
func (l *loop) isFailing() bool { return l.stopStaleTimer != nil }

// noteFailure starts the timer that marks the sink stale, unless it is running
// already.
func (l *loop) noteFailure(err *watch.Error) {
	switch {
	case isKindGone(err):
		l.noteKindGone()
	case err == errContradiction, l.isFailing(), !l.machine.synced:
		// No new timer is needed: the server still answers, or the timer has been
		// started before, or the sink has no state yet that could be stale.
	default:
		l.startStaleTimer(l.staleAfter(err))
	}
}

// noteKindGone records that the server confirmed that the kind is gone. The
// server works, so the sink is not stale.
func (l *loop) noteKindGone() {
	r := l.reflector
	r.goneSince.CompareAndSwap(nil, new(time.Now()))
	l.endStaleness()

	// OnStale also announces that IsKindGone has become certain.
	if _, isCertain := r.IsKindGone(); isCertain && r.options.OnStale != nil {
		r.options.OnStale()
	}
}

// startStaleTimer marks the sink stale after a delay, unless stopStaleTimer is
// called first.
func (l *loop) startStaleTimer(delay time.Duration) {
	expired := make(chan struct{})
	timer := time.AfterFunc(delay, func() {
		defer close(expired)
		l.reflector.setStale(true)
	})

	// If the timer has fired, wait for its function. It could otherwise mark the
	// sink stale after the recovery.
	l.stopStaleTimer = func() {
		if !timer.Stop() {
			<-expired
		}
	}
}

// staleAfter returns the time from a first failure until the sink is stale.
func (l *loop) staleAfter(err *watch.Error) time.Duration {
	limit := positiveOr(l.reflector.options.StaleAfter, defaultStaleAfter)

	// While lists take the place of watches, allow for the pause before the next.
	if l.followsByLists {
		return 2 * limit
	}

	// A silent request has been failing for minutes by the time it is noticed. So
	// leave only enough time for the next watch to prove healthy.
	if err == errSilent {
		return min(limit, 2*healthyWatch)
	}
	return limit
}

// noteSuccess records that the sink follows the server.
func (l *loop) noteSuccess() {
	l.isServerSilent = false
	l.reflector.goneSince.Store(nil)
	l.endStaleness()
}

// endStaleness stops the timer of noteFailure, and clears the stale flag.
func (l *loop) endStaleness() {
	if !l.isFailing() {
		return
	}

	l.stopStaleTimer()
	l.stopStaleTimer = nil
	l.reflector.setStale(false)
}

// provesCurrent reports whether the sink follows the server after an input. It
// must be called before the machine's step.
func (l *loop) provesCurrent(in input, now time.Time) bool {
	switch l.machine.phase {
	case PhaseWatching:
		if in.kind == closed {
			return l.machine.watchEndIsNormal(now)
		}

		// A watch that resumes begins with all that it has missed, so the sink is
		// current only when no further event is waiting.
		isEvent := in.kind == received && in.event.Err == nil
		return isEvent && !in.event.More
	case PhaseChecking:
		// If the server is still at the sink's version, the sink has missed nothing.
		return in.kind == pageEnded && in.version == l.machine.resume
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

// noteFollowsByLists records whether lists or watches keep the sink up to date.
// It must be called before the machine's step.
func (l *loop) noteFollowsByLists(in input, now time.Time) {
	switch {
	case in.kind == pageEnded && l.isFailing():
		l.followsByLists = true
	case l.machine.watchWasHealthy(now):
		l.followsByLists = false
	}
}
