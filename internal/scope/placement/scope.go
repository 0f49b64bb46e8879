package placement

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// This file has the inputs by which parts enter and leave the scope.

// Update handles a change of the scope: the parts in left have left it, and
// then those in entered have entered it. A name may be in both. Update ignores
// a part in left that is Absent, and one in entered that is in the scope
// already.
func (m *Machine) Update(left, entered []string, now time.Time) []Effect {
	// changed collects the watches that may now have to list, join or stop.
	changed := map[*watch]bool{}
	for _, name := range left {
		m.leave(name, changed)
	}

	var added []string
	for _, name := range entered {
		switch m.Part(name).State {
		case Absent:
			added = append(added, name)
		case Leaving:
			m.reenter(name, changed)
		}
	}
	m.placeNewParts(added, now, changed)

	// The watches are sorted to make the order of the effects deterministic.
	for _, w := range slices.SortedFunc(maps.Keys(changed), compareWatches) {
		m.settle(w)
	}
	return m.finish()
}

// leave handles a part that left the scope. If the part is dropped at once, its
// watch is added to changed.
func (m *Machine) leave(name string, changed map[*watch]bool) {
	p := m.parts[name]
	if p == nil {
		return
	}

	// A part that is outside of the scope needs no new watch after its Release.
	p.mustMove = false

	w := m.watches[p.Watch]
	switch p.State {
	case Leaving:
		// Release will drop it.
	case Ready:
		m.close(w, name)
	default:
		m.drop(w, name)
		changed[w] = true
	}
}

// reenter handles a Leaving part that returned to the scope. If the part becomes
// Ready, its watch is added to changed.
func (m *Machine) reenter(name string, changed map[*watch]bool) {
	p := m.parts[name]
	w := m.watches[p.Watch]
	if m.isRefusedShared(w) {
		// The part cannot stay on a forbidden watch. Release will give it a watch
		// of its own.
		p.mustMove = true
		return
	}

	// It was not dropped yet, so its objects are still complete.
	m.open(w, name)
	changed[w] = true // WantsList may have become false
}

// placeNewParts gives each of some Absent parts a watch. If that is the shared
// watch, it is added to changed.
func (m *Machine) placeNewParts(names []string, now time.Time, changed map[*watch]bool) {
	shares := m.shouldShare(len(names), now)
	if m.sharing == Always && m.watches[Shared] == nil {
		m.start(Shared) // even without a part
	}

	for _, name := range names {
		if shares {
			shared := m.place(name, Shared)
			changed[shared] = true
		} else {
			m.placeOnOwnWatch(name)
		}
	}
}

func compareWatches(a, b *watch) int { return cmp.Compare(a.name, b.name) }

// ShareAlways changes the Sharing to Always, for a kind that turns out to have
// no namespaces. An Update must follow that replaces the existing parts.
func (m *Machine) ShareAlways() { m.sharing = Always }

// Release drops a part that is Leaving. The informer calls it when the part's
// last reader has finished. A part that is only leaving a forbidden shared
// watch starts over with a watch of its own.
func (m *Machine) Release(name string) []Effect {
	p := m.parts[name]
	w := m.watches[p.Watch]
	m.drop(w, name)
	if p.mustMove {
		m.placeOnOwnWatch(name)
	}
	m.stopIfIdle(w)
	return m.finish()
}

// shouldShare reports whether the parts that are about to be added go to the
// shared watch. added is their number.
func (m *Machine) shouldShare(added int, now time.Time) bool {
	shared := m.watches[Shared]
	switch {
	case m.sharing != WhenMany:
		return m.sharing == Always
	case shared != nil:
		return shared.failure == NoFailure
	case !m.sharedRefused.IsZero() && now.Sub(m.sharedRefused) < sharedRetry:
		return false
	}

	// There is no shared watch, so each existing watch is that of one namespace.
	return len(m.watches)+added > MaxOwnWatches
}
