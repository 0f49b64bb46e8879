package reflector

import (
	"time"

	"github.com/gocampus/hark/watch"
)

// defaultStaleAfter is longer than the longest default pause, so a sink that follows the server by lists alone
// stays current.
const defaultStaleAfter = 40 * time.Second

// IsStale reports watch.Status.Stale. It takes no lock.
func (r *Reflector) IsStale() bool { return r.isStale.Load() }

// noteFailure starts the time after which the sink is stale, unless that is running.
func (l *loop) noteFailure(err *watch.Error) {
	switch {
	case isKindMissing(err): // the server has answered, and has no objects
		l.noteSuccess()
	case err == errContradiction, l.endFailure != nil, !l.m.synced:
	default:
		expired := make(chan struct{})
		timer := time.AfterFunc(positiveOr(l.r.options.StaleAfter, defaultStaleAfter), func() {
			defer close(expired)
			l.r.setStale(true)
		})
		l.endFailure = func() {
			if !timer.Stop() {
				<-expired
			}
		}
	}
}

// noteSuccess records that the sink follows the server.
func (l *loop) noteSuccess() {
	if l.endFailure == nil {
		return
	}
	l.endFailure()
	l.endFailure = nil
	l.r.setStale(false)
}

// provesCurrent reports whether the sink follows the server after an input. It must be called before the machine's step.
func (l *loop) provesCurrent(in input, now time.Time) bool {
	switch l.m.phase {
	case watch.PhaseWatching:
		if in.kind == closed {
			return l.m.watchEndIsNormal(now)
		}
		isEvent := in.kind == received && in.event.Err == nil
		return isEvent && !in.event.More // a watch that resumes begins with all that it has missed
	case watch.PhaseChecking:
		return in.kind == pageEnded && in.version == l.m.resume
	}
	return false
}

func (r *Reflector) setStale(isStale bool) {
	was := r.isStale.Swap(isStale)
	if was != isStale && r.options.OnStale != nil {
		r.options.OnStale()
	}
}
