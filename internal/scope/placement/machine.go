package placement

import (
	"maps"
	"slices"
	"time"
)

// Machine decides which watch stores each part of what an informer caches. A
// part is a unit, such as a namespace, that enters or leaves the informer's
// scope while it runs. It has either a watch of its own, or is on the shared
// watch of all namespaces. The package comment describes the states of a part.
//
// The informer reports what happens by calling the inputs, which are the
// methods that return effects, and then carries these effects out. A method
// that takes the name of a watch needs a running one, between its effects Start
// and Stop. The exception is IsRequired.
//
// The inputs and ShareAlways need exclusive access. The other exported methods
// change nothing, and may run concurrently with each other.
//
// For example, a namespace enters the scope of a synced informer, gets a watch
// of its own, and later leaves again:
//
//	input      new state  effects
//	Update     Waiting    Start
//	ListBegan  Listing
//	ListEnded  Ready      Show, Open
//	Update     Leaving    Close
//	Release    Absent     Hide, Drop, Stop
type Machine struct {
	sharing Sharing

	// parts holds every part that is not Absent. The watch of each is in watches.
	parts map[string]*Part
	// watches holds each watch from its effect Start until its Stop.
	watches map[string]*watch
	// leaving is the set of the parts in that state, across all watches.
	leaving map[string]bool

	// isSynced is set by finish when the first lists have ended, and is never
	// cleared.
	isSynced bool
	// sharedRefused is when the shared watch was last forbidden, or zero.
	sharedRefused time.Time
	// lastSerial is the highest Part.Serial so far.
	lastSerial uint64

	// effects collects the result of the current input. It is nil between inputs.
	effects []Effect
}

// New returns a machine whose scope is not known before the first Update.
func New(sharing Sharing) *Machine {
	return &Machine{
		sharing: sharing,
		parts:   map[string]*Part{},
		watches: map[string]*watch{},
		leaving: map[string]bool{},
	}
}

// Part returns a part. Its State is Absent if there is none of this name.
func (m *Machine) Part(name string) Part {
	if p := m.parts[name]; p != nil {
		return *p
	}
	return Part{}
}

// Parts returns the names of all parts that are not Absent.
func (m *Machine) Parts() []string { return slices.Sorted(maps.Keys(m.parts)) }

// Leaving returns the names of the parts in that state.
func (m *Machine) Leaving() []string { return slices.Sorted(maps.Keys(m.leaving)) }

// Pending returns the parts that are worth waiting for, in no particular order:
// they are not readable yet, and their watch has no Failure.
func (m *Machine) Pending() (names []string) {
	for _, w := range m.watches {
		if w.failure == NoFailure {
			names = append(names, w.names(unreadable...)...)
		}
	}
	return names
}

// IsPending reports whether Pending includes the named part.
func (m *Machine) IsPending(name string) bool {
	p := m.parts[name]
	return p != nil && !p.State.IsReadable() && m.watches[p.Watch].failure == NoFailure
}

// IsSynced reports whether the first lists have ended: see the package comment.
func (m *Machine) IsSynced() bool { return m.isSynced }

// IsRequired reports whether the informer cannot do without the named watch.
// That is so for the shared watch if watches per namespace cannot replace it.
func (m *Machine) IsRequired(watchName string) bool {
	return watchName == Shared && m.sharing == Always
}

// FailureOf returns the failure of a running watch.
func (m *Machine) FailureOf(watchName string) Failure { return m.watches[watchName].failure }

// HasReadableParts reports whether readers get objects from a running watch.
func (m *Machine) HasReadableParts(watchName string) bool {
	return m.watches[watchName].count(readable...) > 0
}

// HasStoredParts reports whether a running watch has a part whose objects it
// stores: see State.IsStored.
func (m *Machine) HasStoredParts(watchName string) bool {
	return m.watches[watchName].count(Initial, Listing, Ready, Leaving) > 0
}

// WantsList reports whether a running watch should list again for its Waiting
// parts. It is false if they can join the shared watch one by one instead, and
// while the watch is listing or its kind is unavailable.
func (m *Machine) WantsList(watchName string) bool {
	w := m.watches[watchName]
	waiting := w.count(Waiting)
	switch {
	case waiting == 0, w.phase != watching:
		return false
	case w.name != Shared, m.sharing == Always:
		// A join lists one namespace for the shared watch. It is of no use to
		// another watch, or for parts that no request can select.
		return true
	}

	// These parts could join one by one, but for many of them a single list is
	// cheaper: see maxJoins.
	return waiting > maxJoins && waiting*maxJoins > w.count(Ready)
}

// isRefusedShared reports whether w is a forbidden shared watch that watches
// per namespace can replace.
func (m *Machine) isRefusedShared(w *watch) bool {
	return w.name == Shared && m.sharing == WhenMany && w.failure == Forbidden
}

// place makes an Absent part Waiting, and starts its watch if necessary.
func (m *Machine) place(name, watchName string) *watch {
	w := m.watches[watchName]
	if w == nil {
		w = m.start(watchName)
	}
	m.parts[name] = &Part{Watch: watchName}
	m.setState(w, Waiting, name)
	return w
}

// placeOnOwnWatch places a namespace on the watch that is named after it.
func (m *Machine) placeOnOwnWatch(namespace string) { m.place(namespace, namespace) }

// start adds a watch without parts, and has the informer start it.
func (m *Machine) start(name string) *watch {
	w := &watch{name: name}
	m.watches[name] = w
	m.emit(Start, w)
	return w
}

// close makes a Ready part Leaving.
func (m *Machine) close(w *watch, name string) {
	m.setState(w, Leaving, name)
	m.emit(Close, w, name)
}

// drop makes a part Absent, and has the informer remove its objects. If the
// handlers have received these objects, they are told first.
func (m *Machine) drop(w *watch, name string) {
	if m.parts[name].State.IsVisible() {
		m.emit(Hide, w, name)
	}
	m.emit(Drop, w, name)
	m.setState(w, Absent, name)
	delete(m.parts, name)
}

// moveToOwnWatches drops unreadable parts from the shared watch, and lets each
// start over with a watch of its own.
func (m *Machine) moveToOwnWatches(shared *watch, names ...string) {
	for _, name := range names {
		m.drop(shared, name)
		m.placeOnOwnWatch(name)
	}
}

// showAndOpen passes the hidden objects of parts to the handlers, and makes the
// parts Ready.
func (m *Machine) showAndOpen(w *watch, names ...string) {
	if len(names) > 0 {
		m.emit(Show, w, names...)
		m.open(w, names...)
	}
}

// open makes parts Ready, each with a new Serial.
func (m *Machine) open(w *watch, names ...string) {
	if len(names) == 0 {
		return
	}

	m.setState(w, Ready, names...)
	for _, name := range names {
		m.lastSerial++
		m.parts[name].Serial = m.lastSerial
	}
	m.emit(Open, w, names...)
}

// settle decides how the Waiting parts of a watch become Ready: by a relist, by
// joins, or at once if the kind is unavailable. It stops a watch that has no
// parts left.
func (m *Machine) settle(w *watch) {
	waiting := w.names(Waiting)
	switch {
	case len(waiting) == 0:
		m.stopIfIdle(w)
	case w.phase == inList:
		// The end of the list calls settle again.
	case w.phase == suspended:
		// The optional kind is unavailable, so there is nothing to list. When it
		// appears, the list that finds it will store the objects of these parts
		// too.
		m.open(w, waiting...)
	case m.WantsList(w.name):
		m.emit(Relist, w)
	case w.count(Joining) < maxJoins:
		// The parts beyond the limit keep waiting, until JoinEnded calls settle
		// again.
		waiting = waiting[:min(len(waiting), maxJoins-w.count(Joining))]
		m.setState(w, Joining, waiting...)
		m.emit(Join, w, waiting...)
	}
}

// stopIfIdle stops a watch that has no parts left, unless it is required.
func (m *Machine) stopIfIdle(w *watch) {
	isIdle := w.count(unreadable...)+w.count(readable...) == 0
	if isIdle && !m.IsRequired(w.name) {
		delete(m.watches, w.name)
		m.emit(Stop, w)
	}
}

// setState is the only function that changes the state of a part. It keeps
// w.parts and m.leaving in agreement with that state.
func (m *Machine) setState(w *watch, state State, names ...string) {
	for _, name := range names {
		p := m.parts[name]
		delete(w.parts[p.State], name)
		delete(m.leaving, name)
		p.State = state
		if state == Absent {
			continue
		}

		if w.parts[state] == nil {
			w.parts[state] = map[string]bool{}
		}
		w.parts[state][name] = true
		if state == Leaving {
			m.leaving[name] = true
		}
	}
}

// emit adds an effect to the result of the current input.
func (m *Machine) emit(kind EffectKind, w *watch, parts ...string) {
	m.effects = append(m.effects, Effect{Kind: kind, Watch: w.name, Parts: parts})
}

// finish updates isSynced and returns the collected effects. Each input calls
// it last.
func (m *Machine) finish() []Effect {
	if !m.isSynced && m.hasEndedFirstLists() {
		m.isSynced = true
		m.restartInitialParts()
	}

	effects := m.effects
	m.effects = nil
	return effects
}

// hasEndedFirstLists reports whether the informer can count as synced: see the
// package comment.
func (m *Machine) hasEndedFirstLists() bool {
	for _, w := range m.watches {
		// A required watch may have no parts, but its first list must still succeed.
		awaitsList := w.count(unreadable...) > 0 || !w.hasListed
		if awaitsList && w.failure == NoFailure {
			return false
		}
	}
	return len(m.parts) == 0 || m.isAnyPartReadable()
}

func (m *Machine) isAnyPartReadable() bool {
	for _, w := range m.watches {
		if w.count(readable...) > 0 {
			return true
		}
	}
	return false
}

// restartInitialParts drops the partial results of failed first lists, and
// makes their parts Waiting again. Handlers get the objects of these parts only
// when a later list is complete.
func (m *Machine) restartInitialParts() {
	for _, w := range slices.SortedFunc(maps.Values(m.watches), compareWatches) {
		for _, name := range w.names(Initial) {
			m.drop(w, name)
			m.place(name, w.name)
		}
	}
}
