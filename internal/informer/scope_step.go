package informer

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/watch"
)

// This file carries out the decisions of the placement.Machine, which assigns
// the parts of the informer's scope to watchers. A part is a namespace, a
// shard, or all objects: see scope_parts.go. A step passes one input to the
// machine, such as "this list has ended", and performs the effects that it
// returns, such as "show these objects to the handlers". placement.EffectKind
// describes each effect.
//
// A step holds Informer.writing exclusively, and Informer.mu, so no event is
// stored and no handler is added meanwhile. The input also runs under
// partSet.mu.

// step calls a function that passes an input to the machine, and carries out
// the effects.
func (s *partSet) step(input func() []placement.Effect) {
	s.informer.writing.Lock()
	defer s.informer.writing.Unlock()
	s.stepLocked(input)
}

// stepLocked is step for a caller that holds Informer.writing exclusively.
func (s *partSet) stepLocked(input func() []placement.Effect) {
	i := s.informer

	// A step may end what readers wait for. These calls take Informer.waitMu,
	// which must not be held together with i.mu, so they are deferred first in
	// order to run after i.mu is released.
	defer i.wakeWaiters()
	defer i.settleDelivered()

	i.mu.Lock()
	defer i.mu.Unlock()

	// Readers are locked out only while the machine, s.watchers and s.pins
	// change. What they see depends on the states of the parts, so they need not
	// wait for the slower work in perform. The watcher of each effect is noted
	// now, because a later Stop in the same step may remove it from s.watchers.
	s.mu.Lock()
	effects := input()
	s.readable.Store(nil)
	watchers := make([]*watcher, len(effects))
	for at, e := range effects {
		watchers[at] = s.updateTables(e)
	}
	s.mu.Unlock()

	for at, e := range effects {
		s.perform(e, watchers[at])
	}
	s.markSyncedIfDue()
	i.wakeHandlers()
}

// updateTables applies an effect to s.watchers and s.pins, and announces opened
// and dropped parts to the listeners. It returns the watcher that the effect
// concerns. The caller holds mu.
func (s *partSet) updateTables(e placement.Effect) *watcher {
	w := s.watchers[e.Watch]
	switch e.Kind {
	case placement.Start:
		w = newWatcher(s, e.Watch)
		s.watchers[e.Watch] = w
	case placement.Stop:
		delete(s.watchers, e.Watch)
		s.endedCounts = addCounts(s.endedCounts, w.reflector.Status().Counts)
	case placement.Open:
		for _, name := range e.Parts {
			// A part that returns while it is Leaving keeps its count, because readers
			// may still hold pins.
			if s.pins[name] == nil {
				s.pins[name] = newPins(s.scopeChanges)
			}
		}
	case placement.Drop:
		for _, name := range e.Parts {
			delete(s.pins, name)
		}
	}

	// Announce the change under mu, so that whoever reads the new state also
	// finds the announcement.
	if e.Kind == placement.Open || e.Kind == placement.Drop {
		s.listeners.Announce(e.Parts...)
	}
	return w
}

// perform does the work of an effect that readers need not wait for. The caller
// holds Informer.writing and Informer.mu, but not s.mu.
func (s *partSet) perform(e placement.Effect, w *watcher) {
	switch e.Kind {
	case placement.Start:
		w.start()
	case placement.Stop:
		s.stopWatcher(w)
	case placement.Relist:
		w.requestList()
	case placement.Join:
		for _, name := range e.Parts {
			w.startJoin(name)
		}
	case placement.Show:
		s.showToHandlers(w.objectsOf(e.Parts))
	case placement.Close:
		// Wake run, which releases the part once it has no pins.
		s.scopeChanges.Signal()
	case placement.Hide:
		s.hideFromHandlers(w.objectsOf(e.Parts))
	case placement.Drop:
		w.drop(e.Parts)
	}
}

// showToHandlers queues Added events for objects that have entered the scope.
// It sorts objects in place so that the most recently changed goes first, which
// is also the order in which a controller takes the keys of its first list.
func (s *partSet) showToHandlers(objects []*wire.Object) {
	slices.SortFunc(objects, func(a, b *wire.Object) int {
		newestFirst := cmp.Compare(b.Version().Number(), a.Version().Number())
		return cmp.Or(newestFirst, a.Key().Compare(b.Key()))
	})

	cause := watch.CauseInitial
	if chans.IsClosed(s.informer.synced) {
		cause = watch.CauseScope
	}
	for _, object := range objects {
		s.informer.pushChange(delta.Change{Key: object.Key(), New: object, Cause: cause})
	}
}

// hideFromHandlers queues Deleted events for objects that have left the scope.
func (s *partSet) hideFromHandlers(objects []*wire.Object) {
	for _, object := range objects {
		s.informer.pushChange(delta.Change{Key: object.Key(), Old: object, Cause: watch.CauseScope})
	}
}

// stopWatcher ends a watcher that the machine no longer needs.
func (s *partSet) stopWatcher(w *watcher) {
	w.stop()

	// The namespace may return on the shared watch, which may be behind this one.
	// Its objects must not go back in time then.
	if shared := s.watchers[placement.Shared]; shared != nil && w.name != placement.Shared {
		shared.setFloor(w.name, w.reached)
	}

	// If w had found an optional kind unavailable and other watchers replace it,
	// the kind may be available now: it has turned out to be cluster-scoped, or
	// RBAC allows only watches per namespace. Reads then begin to succeed, but
	// the new watchers never knew the kind as unavailable, so they would not tell
	// the handlers.
	isUnavailable := func(w *watcher) bool { return w.unavailable.Load() != nil }
	hasSuccessors := w.name == placement.Shared || !s.isDivided.Load()
	if hasSuccessors && isUnavailable(w) {
		others := slices.Collect(maps.Values(s.watchers))
		if !slices.ContainsFunc(others, isUnavailable) {
			s.informer.markMissedChanges()
		}
	}
}

// updateSynced is called when the status of a watch reports its first list. The
// machine knows of that list already, so an empty step is enough to reach
// markSyncedIfDue.
func (s *partSet) updateSynced() {
	s.step(func() []placement.Effect { return nil })
}

// markSyncedIfDue closes Informer.synced when the machine is synced, and the
// status of each watch says so too. Each handler is then synced when it has
// handled the events queued so far. The caller holds Informer.writing and
// Informer.mu.
func (s *partSet) markSyncedIfDue() {
	i := s.informer
	if chans.IsClosed(i.synced) || !s.machine.IsSynced() {
		return
	}

	// A reflector publishes its status only after it has committed its list. Wait
	// for that, so that a synced informer does not report such a watch as
	// unsynced. A watch that is neither required nor has a readable part is
	// failing or has only just started, and the informer syncs without it.
	for name, w := range s.watchers {
		mustBeSynced := s.machine.IsRequired(name) || s.machine.HasReadableParts(name)
		if mustBeSynced && !chans.IsClosed(w.reflector.Synced()) {
			return
		}
	}

	close(i.synced)
	for _, h := range i.handlers {
		h.fifo.Mark(h.synced)
	}
}
