package reflector

import (
	"errors"
	"syscall"
	"time"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// fail handles a failed request.
func (m *machine) fail(err *watch.Error, now time.Time, out *effects) {
	if m.phase == watch.PhaseWatching || m.phase == watch.PhaseChecking {
		m.failWatch(err, now, out)
		return
	}
	switch {
	case m.fallsBack(err):
		m.noStream = err.Kind == watch.KindInvalid
		m.openList(now, out)
	case err.Kind == watch.KindExpired && m.list.token != "" && !m.list.unpaged:
		// The remaining pages are gone. Ask for the whole list at once.
		m.list.unpaged, m.consistent = true, true
		m.openList(now, out)
	case versionRefused(err.Kind) && m.list.read != "":
		m.consistent = true
		m.open(now, out)
	case err.Kind == watch.KindNotFound:
		m.park(out)
	default:
		m.list.fallback = m.phase == watch.PhaseStreaming && !errors.Is(err, syscall.ECONNREFUSED)
		m.pause(err.RetryAfter, out)
	}
}

// fallsBack reports whether err ends a streaming list, and LIST follows at once. Servers
// refuse streaming lists with all kinds of errors, so only the LIST's failure is reported.
func (m *machine) fallsBack(err *watch.Error) bool {
	switch {
	case m.phase != watch.PhaseStreaming, errors.Is(err, syscall.ECONNREFUSED):
		return false
	case err.Kind == watch.KindExpired, err.Kind == watch.KindTooLargeVersion:
		return m.list.read == "" // else the version is the cause
	}
	return err.Kind != watch.KindTooManyRequests && err.RetryAfter == 0 // else LIST follows the pause
}

// versionRefused reports whether the server refused the requested resourceVersion.
func versionRefused(kind watch.ErrorKind) bool {
	return kind == watch.KindExpired || kind == watch.KindTooLargeVersion || kind == watch.KindInvalid
}

// failWatch handles a watch that broke or could not be opened. If the server
// refuses the version, a list follows. Earlier failures do not make its pause
// longer, because the server works.
func (m *machine) failWatch(err *watch.Error, now time.Time, out *effects) {
	if m.phase == watch.PhaseChecking {
		m.silent = false // the watch continues without the check
	}
	switch {
	case versionRefused(err.Kind):
		m.consistent = m.consistent || err.Kind != watch.KindExpired
		m.relist(now, m.tuning.backoff)
		m.wait(max(m.due.Sub(now), bounded(err.RetryAfter)), now, out)
	case err.Kind == watch.KindNotFound: // a list shows whether the kind is gone
		m.consistent = true
		m.relist(now, m.tuning.backoff)
		m.pause(max(m.due.Sub(now), err.RetryAfter), out)
	default:
		m.again(err.RetryAfter, now, out)
	}
}

// again makes the next request: at once if the watch was healthy, else after a
// pause. If a list is planned for later, it may come earlier now.
func (m *machine) again(atLeast time.Duration, now time.Time, out *effects) {
	if !m.due.IsZero() {
		m.relist(now, m.tuning.backoff)
	}
	if !m.lasted(now) {
		m.pause(atLeast, out)
		return
	}
	m.failures, m.silent = 0, !m.progress
	m.wait(bounded(atLeast), now, out)
}

// wait opens the next request after a delay, or at once.
func (m *machine) wait(delay time.Duration, now time.Time, out *effects) {
	if delay > 0 {
		out.add(effect{kind: pause, delay: delay})
		return
	}
	m.open(now, out)
}

// pause waits longer after each failure, and at least as long as the server asks for.
func (m *machine) pause(atLeast time.Duration, out *effects) {
	m.failures++
	out.add(effect{kind: pause, delay: max(m.tuning.backoff(m.failures), bounded(atLeast))})
}

// park waits for a kind that the server does not have. The sink keeps its objects, unless
// dropMissing is set.
func (m *machine) park(out *effects) {
	m.consistent, m.list.fallback = true, true // one request for each try
	if m.tuning.dropMissing && m.resume != (wire.Version{}) {
		m.resume = wire.Version{}
		out.add(effect{kind: begin, newest: true})
		out.add(effect{kind: commit})
	}
	m.failures++
	out.add(effect{kind: pause, delay: m.tuning.backoff(m.failures), parked: m.tuning.missing(m.failures)})
}

// bounded limits a Retry-After.
func bounded(retryAfter time.Duration) time.Duration { return min(retryAfter, 5*time.Minute) }
