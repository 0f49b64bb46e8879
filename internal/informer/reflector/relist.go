package reflector

import (
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
)

// This file is the part of the reflector's state machine (see machine.go) that
// plans a relist: a further list, for when the watch may have missed a change.
// Lists are expensive, so they are spaced out, and a watch that still works
// continues in the meantime.

// scheduleRelist sets m.nextListAt, so that the next list keeps its distance
// from the last complete one. interval returns that distance for the number of
// recent relists. Callers pass settings.backoff for an urgent list, and the
// much longer settings.relistInterval for one that can wait.
func (m *machine) scheduleRelist(now time.Time, interval func(relists int) time.Duration) {
	// A list that is planned already is counted only once.
	if m.nextListAt.IsZero() {
		if now.Sub(m.listedAt) > relistResetInterval {
			m.relists = 0
		}
		m.relists++
	}

	due := m.listedAt.Add(interval(m.relists))
	if m.polling {
		// While watches fail, only lists bring changes. Count the interval from the
		// start of the last list then, so that a slow list does not also delay the
		// next one.
		due = due.Add(-m.listDuration)
	}
	if due.Before(now) {
		due = now
	}

	// A planned list may be brought forward, but is never postponed.
	if m.nextListAt.IsZero() || due.Before(m.nextListAt) {
		m.nextListAt = due
	}
}

// relistResetInterval is the time without a list after which the interval
// between lists is short again.
const relistResetInterval = 10 * time.Minute

// listDue reports whether a list is planned, and its time has come.
func (m *machine) listDue(now time.Time) bool {
	return !m.nextListAt.IsZero() && !now.Before(m.nextListAt)
}

// errContradiction is the reason for a list after an event, list or version
// that contradicts an earlier one.
var errContradiction = &watcherr.Error{
	Type: watcherr.Malformed, Message: "the server contradicted an earlier answer; listing again",
}

// handleContradiction handles an event that does not fit the objects or the
// version that the sink has. The server may have sent the event twice, may have
// left out others, or may have been restored from a backup. Only a consistent
// list shows the true state, so one is planned, and the watch continues until
// it is due.
func (m *machine) handleContradiction(now time.Time, out *effects) {
	// Only an event of an ordinary watch can be compared with a complete state.
	if m.phase != PhaseWatching {
		return
	}

	// There is nothing to do if a list will settle the matter anyway.
	isRelistPlanned := m.consistent && !m.nextListAt.IsZero()
	if isRelistPlanned || m.listHadNoVersion() {
		return
	}

	m.consistent = true
	m.scheduleRelist(now, m.settings.relistInterval)

	// A server that begins each watch with all objects has not failed. The list is
	// still needed, because such a replay lacks the deletions.
	if !m.replaying {
		out.add(effect{kind: reportError, err: errContradiction})
	}

	if m.listDue(now) {
		m.openNextRequest(now, out)
		return
	}

	// Recompute the deadline, so that it ends the watch when the list is due.
	m.extendDeadline(now, m.settings.idle)
}

// handleUnreadable handles a list item or event that could not be read. Nobody
// knows which object it was about, so only a further list can repair the sink.
// After an unreadable item, finishList plans that list. The item of a version
// check is not needed, and is ignored.
func (m *machine) handleUnreadable(now time.Time) {
	switch m.phase {
	case PhaseListing, PhaseStreaming:
		m.list.incomplete = true
	case PhaseWatching:
		// The first relist comes soon. If the object stays unreadable, further ones
		// follow at much longer intervals, except that a drop-in must not be later
		// than client-go. The first call updates m.relists, and the second can only
		// bring the list forward.
		m.scheduleRelist(now, m.settings.relistInterval)
		if m.relists == 1 || m.settings.likeClientGo {
			m.scheduleRelist(now, m.settings.backoff)
		}
		m.extendDeadline(now, m.settings.idle)
	}
}

// relistPending reports whether a watch is running while a list is planned,
// whether or not its time has come.
func (m *machine) relistPending() bool { return m.phase == PhaseWatching && !m.nextListAt.IsZero() }
