package reflector

import (
	"time"

	"github.com/gocampus/hark/watch"
)

// scheduleRelist plans a list after a pause since the last one. The pause grows
// if lists are frequent.
func (m *machine) scheduleRelist(now time.Time, pause func(times int) time.Duration) {
	// A list that is planned already is counted only once.
	if m.due.IsZero() {
		if now.Sub(m.listed) > relistResetInterval {
			m.relists = 0
		}
		m.relists++
	}

	due := m.listed.Add(pause(m.relists))
	if m.polling {
		// Lists are the only news now, so a slow one must not also delay the next.
		due = due.Add(-m.listDuration)
	}
	if due.Before(now) {
		due = now
	}

	// A planned list may be brought forward, but is never postponed.
	if m.due.IsZero() || due.Before(m.due) {
		m.due = due
	}
}

// relistResetInterval is the time after which the pause between lists is short
// again.
const relistResetInterval = 10 * time.Minute

func (m *machine) listDue(now time.Time) bool { return !m.due.IsZero() && !now.Before(m.due) }

// errContradiction is the reason for a list after a contradictory event.
var errContradiction = &watch.Error{
	Type: watch.ErrorMalformed, Message: "the server contradicted an earlier answer; listing again",
}

// handleInconsistentEvent handles an event that contradicts the sink. The
// server may have sent it twice, may have missed others, or may have been
// restored from a backup. A consistent list decides. The watch continues until
// then.
func (m *machine) handleInconsistentEvent(now time.Time, out *effects) {
	isRelistPlanned := m.consistent && !m.due.IsZero()
	if m.phase != PhaseWatching || m.listHadNoVersion() || isRelistPlanned {
		return
	}

	m.consistent = true
	m.scheduleRelist(now, m.tuning.reread)

	// A server that begins each watch with all objects has not failed. The list is
	// still needed, because such a replay lacks the deletions.
	if !m.replaying {
		out.add(effect{kind: reportError, err: errContradiction})
	}

	if m.listDue(now) {
		m.openNextRequest(now, out)
		return
	}
	m.extendDeadline(now, m.tuning.idle)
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
		m.scheduleRelist(now, m.tuning.reread)
		if m.relists == 1 {
			m.scheduleRelist(now, m.tuning.backoff)
		}
		m.extendDeadline(now, m.tuning.idle)
	}
}

// relistPending reports whether a list is due after the running watch.
func (m *machine) relistPending() bool { return m.phase == PhaseWatching && !m.due.IsZero() }
