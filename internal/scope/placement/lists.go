package placement

import "time"

// This file has the inputs by which the lists of a watch make its parts readable.

// ListBegan handles the start of a list, or of its retry. The Waiting parts of
// the watch are stored from this list, unless isRecent is false. That means
// that the list may be older than what another watch has shown of these parts,
// so they wait for a later one.
func (m *Machine) ListBegan(watchName string, isRecent bool) []Effect {
	w := m.watches[watchName]
	w.phase = inList

	// Joins cannot go on, because the events kept for them would have a gap.
	m.setState(w, Waiting, w.names(Joining)...)

	switch {
	case !isRecent:
		// The parts keep waiting.
	case !m.isSynced && !w.hasListed:
		// This is one of the informer's first lists, whose objects go to the
		// handlers as they arrive.
		m.setState(w, Initial, w.names(Waiting)...)
	default:
		m.setState(w, Listing, w.names(Waiting)...)
	}
	return m.finish()
}

// ListEnded handles a complete list.
func (m *Machine) ListEnded(watchName string) []Effect {
	return m.endList(m.watches[watchName], watching)
}

// KindUnavailable handles a list that has found an optional kind missing or
// forbidden. The parts count as readable, and the informer gives their readers
// the reason.
func (m *Machine) KindUnavailable(watchName string) []Effect {
	return m.endList(m.watches[watchName], suspended)
}

// endList makes the parts of a finished list Ready, and moves the watch to its
// next phase.
func (m *Machine) endList(w *watch, next phase) []Effect {
	w.phase = next
	w.failure = NoFailure
	w.hasListed = true

	// Handlers have received the objects of Initial parts as they arrived, so
	// only Listing parts need to be shown.
	m.open(w, w.names(Initial)...)
	m.showAndOpen(w, w.names(Listing)...)
	m.settle(w)
	return m.finish()
}

// ListFailed handles a failed list of a watch for which IsRequired is false. It
// decides whether the informer goes on without that watch. If the shared watch
// is forbidden, its parts begin to move to watches of their own.
func (m *Machine) ListFailed(watchName string, failure Failure, now time.Time) []Effect {
	w := m.watches[watchName]

	// Failing counts only for the watch of one namespace, and only while some
	// part is readable. Otherwise the whole server may be down, and the informer
	// should keep waiting. Forbidden always counts.
	failsAlone := w.name != Shared && m.isAnyPartReadable()
	if failure == Forbidden || failsAlone {
		w.failure = max(w.failure, failure) // Forbidden outranks Failing
	}

	if m.isRefusedShared(w) {
		m.sharedRefused = now
		m.abandonShared(w)
	}
	return m.finish()
}

// abandonShared begins to move all parts from the forbidden shared watch to
// watches of their own.
func (m *Machine) abandonShared(shared *watch) {
	// A readable part cannot move, because two watches have no common order of
	// events. It leaves first, and Release places it again.
	for _, name := range shared.names(Ready) {
		m.parts[name].mustMove = true
		m.close(shared, name)
	}
	m.moveToOwnWatches(shared, shared.names(unreadable...)...)
	m.stopIfIdle(shared)
}

// JoinEnded handles the end of the list of a part that is Joining. isListed
// says that the list succeeded, and that the store holds its objects. The part
// is Ready then. Otherwise it starts over with a watch of its own.
func (m *Machine) JoinEnded(name string, isListed bool) []Effect {
	w := m.watches[Shared]
	if isListed {
		m.showAndOpen(w, name)
	} else {
		m.moveToOwnWatches(w, name)
	}
	m.settle(w)
	return m.finish()
}
