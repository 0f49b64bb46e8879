package reflector

import (
	"time"

	"github.com/gocampus/hark/watch"
)

// This file is the part of the machine that plans a relist: a further list, for
// when the watch may have missed a change. Lists are expensive, so they are
// spaced out, and a watch that still works continues in the meantime.

// scheduleRelist plans a list after a pause since the last one. The pause grows
// if lists are frequent. The function pause gets the number of recent lists: it
// is settings.backoff for an urgent list, and the much slower settings.reread
// for one that can wait.
func (m *machine) scheduleRelist(now time.Time, pause func(times int) time.Duration) {
	// A list that is planned already is counted only once.
	if m.nextListAt.IsZero() {
		if now.Sub(m.listedAt) > relistResetInterval {
			m.relists = 0
		}
		m.relists++
	}

	due := m.listedAt.Add(pause(m.relists))
	if m.polling {
		// While watches fail, only lists bring changes. So a slow one must not
		// also delay the next.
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

// relistResetInterval is the time after which the pause between lists is short
// again.
const relistResetInterval = 10 * time.Minute

// listDue reports whether a list is planned, and its time has come.
func (m *machine) listDue(now time.Time) bool {
	return !m.nextListAt.IsZero() && !now.Before(m.nextListAt)
}

// errContradiction is the reason for a list after a contradictory event.
var errContradiction = &watch.Error{
	Type: watch.ErrorMalformed, Message: "the server contradicted an earlier answer; listing again",
}

// handleContradiction handles an event that contradicts the sink. The
// server may have sent it twice, may have missed others, or may have been
// restored from a backup. A consistent list decides. The watch continues until
// then.
func (m *machine) handleContradiction(now time.Time, out *effects) {
	if m.phase != PhaseWatching {
		return
	}

	// There is nothing to do if a list will settle the matter anyway.
	isRelistPlanned := m.consistent && !m.nextListAt.IsZero()
	if isRelistPlanned || m.listHadNoVersion() {
		return
	}

	m.consistent = true
	m.scheduleRelist(now, m.settings.reread)

	// A server that begins each watch with all objects has not failed. The list is
	// still needed, because such a replay lacks the deletions.
	if !m.replaying {
		out.add(effect{kind: reportError, err: errContradiction})
	}

	if m.listDue(now) {
		m.openNextRequest(now, out)
		return
	}
	m.extendDeadline(now, m.settings.idle)
}

// handleUnreadable handles an object or event that could not be read. It may be
// a change of any object.
func (m *machine) handleUnreadable(now time.Time) {
	switch m.phase {
	case PhaseListing, PhaseStreaming:
		m.list.incomplete = true
	case PhaseWatching:
		// The first list comes soon. If the object stays unreadable, further ones
		// follow at the much longer intervals of reread.
		m.scheduleRelist(now, m.settings.reread)
		if m.relists == 1 {
			m.scheduleRelist(now, m.settings.backoff)
		}
		m.extendDeadline(now, m.settings.idle)
	}
}

// relistPending reports whether a watch is running while a list is planned,
// whether or not its time has come.
func (m *machine) relistPending() bool { return m.phase == PhaseWatching && !m.nextListAt.IsZero() }
