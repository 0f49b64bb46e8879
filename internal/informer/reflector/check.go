package reflector

import (
	"errors"
	"syscall"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// A check lists one object to learn the server's version. After a restore from
// a backup, that version may be lower than the one to resume from. The server
// then keeps a watch open and silent, as for a kind without changes. After
// failed watches, a check also shows whether lists can take their place.
//
// The machine makes the first try. If that fails, the loop repeats the check
// beside the watch.

// checkHeadStart limits a check that holds up a watch which may well work. It
// is worth a short wait, because the events of a restored server should not be
// applied to the state from before the restore.
const checkHeadStart = time.Second

// checkTimeout limits a check after failed watches, and one for CatchUp.
const checkTimeout = 15 * time.Second

// quietKindFactor is the number of idle times for which a kind without
// bookmarks may be silent before a check. By default that is half an hour.
const quietKindFactor = 12

// versionCheckDue reports whether a check precedes the next watch: after a long
// silence, or a server that was gone.
func (m *machine) versionCheckDue() bool {
	return !m.settings.customSource && (m.wasUnreachable || m.hasBeenSilent())
}

// hasBeenSilent reports whether watches have delivered nothing for suspiciously
// long. That takes much longer for a kind without bookmarks, where silence is
// normal.
func (m *machine) hasBeenSilent() bool {
	if m.noBookmarks {
		return m.silence >= quietKindFactor*m.settings.idle
	}

	// Allow a margin, because the idle time includes the wait for the response,
	// and silence does not.
	return m.silence >= m.settings.idle*9/10
}

// openVersionCheck begins a check, which fails unless it ends within limit.
func (m *machine) openVersionCheck(limit time.Duration, now time.Time, out *effects) {
	// If watches were silent for so long and no bookmark ever came, this kind
	// probably has none.
	m.checksSilence = m.watchFailure == nil && m.hasBeenSilent()
	m.noBookmarks = !m.sawBookmark && m.checksSilence
	m.silence = 0

	m.beginRequest(PhaseChecking, now, limit, limit)
	out.add(effect{kind: openList, list: protocol.ListOptions{Limit: 1, VersionOnly: true}})
}

// handleVersionCheck handles the response of a check. m.watchFailure is nil
// unless failed watches were its cause.
func (m *machine) handleVersionCheck(version wire.Version, now time.Time, out *effects) {
	m.wasUnreachable = false
	m.checkFailure = nil

	// Some aggregated servers give all their lists the same version. client-go
	// follows them, because it lists after each refused watch.
	distrustsVersion := m.settings.likeClientGo && m.isWatchRefused()
	mayHaveChanged := version != m.resume || distrustsVersion

	switch {
	case version.Older(m.resume):
		// The server may have been restored from a backup.
		m.consistent = true
		m.scheduleRelist(now, m.settings.backoff)
		out.add(effect{kind: reportError, err: errContradiction})
	case m.watchFailure != nil && mayHaveChanged:
		// Lists work while watches fail, so follow the changes by lists.
		m.polling = true
		m.nextListAt = now
	default:
		m.continueAfterCheck(now, out)
		return
	}

	m.watchFailure = nil
	m.openNextRequest(now, out)
}

// isWatchRefused reports whether the running check follows a watch that has
// failed neither for overload nor for a brief fault of the network.
func (m *machine) isWatchRefused() bool {
	if m.watchFailure == nil || m.watchFailure.Type == watch.ErrorTooManyRequests {
		return false
	}

	// A Code means that the server or a proxy has answered, so the network works.
	return m.watchFailure.Code != 0 || !m.isTransient(m.watchFailure)
}

// handleCheckFailure handles a check that failed or timed out.
func (m *machine) handleCheckFailure(err *watch.Error, now time.Time, out *effects) {
	// Without a watchFailure, the check was made to rule out a restore, and not to
	// see whether lists can replace watches.
	followsOutage := m.watchFailure == nil && m.wasUnreachable
	if followsOutage && errors.Is(err, syscall.ECONNREFUSED) {
		m.retryAfterFailure(err, out) // A watch would be refused too.
		return
	}

	// Have the check repeated if a restore is possible. That includes watches that
	// found the server unavailable: behind a load balancer, a server that is down
	// for a restore causes that error instead of a refused connection.
	if m.watchFailure == nil || m.watchFailure.Type == watch.ErrorUnavailable {
		m.checkFailure = err
	}

	// If the check has failed like the watch, both wait for the same fault to
	// end, and the watch can then resume. Otherwise lists may well work, for
	// example slowly, so one follows if the next watch fails too.
	if m.isWatchRefused() {
		isOnlySlow := err == errSilent && m.watchFailure != errSilent
		m.polling = isOnlySlow || err.Type != m.watchFailure.Type
		if err == errSilent && m.watchFailure.RetryAfter <= checkTimeout {
			m.watchFailure = nil // The wait for the check has served as the pause.
		}
	}
	m.continueAfterCheck(now, out)
}

// continueAfterCheck follows a check that has failed or has shown nothing new.
func (m *machine) continueAfterCheck(now time.Time, out *effects) {
	failure := m.watchFailure
	m.watchFailure = nil

	switch {
	case failure != nil:
		m.retryAfterFailure(failure, out)
	case m.listDue(now):
		m.openNextRequest(now, out)
	default:
		m.openWatch(now, out)
	}
}

// takeFailedCheck returns the error of a check that the caller must repeat
// beside the running watch, or nil.
func (m *machine) takeFailedCheck() *watch.Error {
	failure := m.checkFailure
	if failure == nil || m.phase != PhaseWatching {
		return nil
	}

	m.checkFailure = nil
	m.wasUnreachable = false
	return failure
}
