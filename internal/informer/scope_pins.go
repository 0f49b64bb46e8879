package informer

import (
	"sync/atomic"

	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// This file answers the questions of readers about parts. It also has the pins,
// which keep a part in the Store while it is being read, even if it leaves the
// scope.

// pins counts the reads and reconciles that use a part.
type pins struct {
	count atomic.Int64 // grows only under partSet.mu

	// isAwaited is set while the part is Leaving. The last call of unpin then
	// wakes partSet.run.
	isAwaited atomic.Bool

	// unpin removes one pin. All pins share it, so that a read allocates no
	// closure.
	unpin func()
}

func newPins(wake *Changes) *pins {
	p := new(pins)
	p.unpin = func() {
		if p.count.Add(-1) == 0 && p.isAwaited.Swap(false) {
			wake.add()
		}
	}
	return p
}

func (p *pins) add() (unpin func()) {
	p.count.Add(1)
	return p.unpin
}

// wakeAtZero arranges for the last unpin to wake partSet.run. It returns true
// if there is no pin to wait for.
func (p *pins) wakeAtZero() (isZero bool) {
	// Set the flag first. Otherwise the last unpin could fall between the two
	// statements, and nobody would release the part.
	p.isAwaited.Store(true)
	return p.count.Load() == 0
}

// pin keeps some readable parts until unpin is called. The caller holds mu.
func (s *partSet) pin(names []string) (unpin func()) {
	if len(names) == 1 {
		return s.pins[names[0]].add()
	}

	unpins := make([]func(), len(names))
	for at, name := range names {
		unpins[at] = s.pins[name].add()
	}
	return func() {
		for _, unpin := range unpins {
			unpin()
		}
	}
}

// failureOf returns why the watch of a part fails, or nil. The caller holds mu.
func (s *partSet) failureOf(name string) *watch.Error {
	p := s.machine.Part(name)
	if p.State == placement.Absent {
		return nil
	}
	return s.watchers[p.Watch].reflector.Status().Reason
}

// Scope returns Options.Scope.
func (i *Informer) Scope() Scope { return i.parts.scope }

// InScope reports whether the informer has a namespace, or is about to. It is
// true for "".
func (i *Informer) InScope(namespace string) bool { return i.parts.inScope(namespace) }

// Pin keeps a namespace readable until unpin is called once, also if it leaves
// the scope. Pin fails if the namespace has left already, or is not readable.
func (i *Informer) Pin(namespace string) (unpin func(), ok bool) {
	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()
	name := s.partOf(namespace)
	if s.machine.Part(name).State != placement.Ready || !s.inScope(namespace) {
		return nil, false
	}
	return s.pins[name].add(), true
}

// Unlisted returns the parts of the scope that are not listed yet, each with
// the failure of its list, or nil.
func (i *Informer) Unlisted() map[string]*watch.Error {
	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()

	unlisted := map[string]*watch.Error{}
	names, _ := s.wantedParts()
	for _, name := range names {
		if !s.machine.Part(name).State.IsReadable() {
			unlisted[name] = s.failureOf(name)
		}
	}
	return unlisted
}

// PartOf returns the name of the part that has a namespace.
func (i *Informer) PartOf(namespace string) string { return i.parts.partOf(namespace) }

// Parts returns the names of all parts, including those that are not listed yet
// or are leaving.
func (i *Informer) Parts() []string {
	i.parts.mu.RLock()
	defer i.parts.mu.RUnlock()
	return i.parts.machine.Parts()
}

// Serial returns a number that grows each time a part becomes ready for Pin, or
// 0 while it is not ready. exists reports whether Parts includes it. If the
// kind has no namespaces, any name stands for its only part.
func (i *Informer) Serial(name string) (serial uint64, exists bool) {
	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()

	if !s.isDivided.Load() {
		name = wholeKind
	}

	p := s.machine.Part(name)
	if p.State != placement.Ready {
		return 0, p.State != placement.Absent
	}
	return p.Serial, true
}

// NotifyParts adds the name of a part to changes whenever the part is dropped,
// cannot be listed, or gets a higher Serial, until stop is called. The name ""
// stands for all parts.
func (i *Informer) NotifyParts(changes *Changes) (stop func()) {
	return i.parts.listeners.add(changes)
}

// CannotList reports whether a part of the scope is not listed, and its
// requests keep failing.
func (i *Informer) CannotList(name string) bool {
	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.cannotList(name)
}

// cannotList is CannotList for a caller that holds mu.
func (s *partSet) cannotList(name string) bool {
	p := s.machine.Part(name)
	if p.State == placement.Absent || p.State.IsReadable() {
		return false
	}
	return s.watchers[p.Watch].reflector.Status().Failures >= repeatedFailures
}
