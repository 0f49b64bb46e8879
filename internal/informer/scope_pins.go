package informer

import (
	"fmt"
	"sync/atomic"

	"github.com/gocampus/hark/internal/informer/scope/placement"
	"github.com/gocampus/hark/watch"
)

// This file has what readers ask about parts, and the pins that keep a part while it is read.

// pins counts the reads and reconciles that use a part.
type pins struct {
	count atomic.Int64 // grows only under partSet.mu
	// isAwaited is set while the part is Leaving. The last call of unpin then wakes partSet.run.
	isAwaited atomic.Bool
	unpin     func()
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

// awaitZero reports whether there is no pin. Otherwise the last one will wake partSet.run.
func (p *pins) awaitZero() bool {
	p.isAwaited.Store(true)
	return p.count.Load() == 0
}

// UnreadableError says that the Store lacks a namespace.
type UnreadableError struct {
	// Namespace is "" for an informer whose first list of all is not complete.
	Namespace string
	// IsOutside is set if the namespace is not in the scope. Otherwise it is not listed yet.
	IsOutside bool
	// Reason is the failure of its list, or nil.
	Reason *watch.Error
}

// Error implements error.
func (e *UnreadableError) Error() string {
	subject := fmt.Sprintf("the namespace %q", e.Namespace)
	if e.Namespace == "" {
		subject = "the kind"
	}
	switch {
	case e.IsOutside:
		return subject + " is not watched by this process"
	case e.Reason != nil:
		return fmt.Sprintf("%s cannot be listed: %s", subject, e.Reason)
	}
	return subject + " is being listed"
}

// checkReadable returns why a namespace is not readable, or nil. The caller holds mu.
func (s *partSet) checkReadable(namespace string) *UnreadableError {
	err := s.checkPart(s.partOf(namespace))
	if err != nil {
		err.Namespace = namespace
		err.IsOutside = s.isScopeKnown && !s.inScope(namespace)
	}
	return err
}

// checkPart is like checkReadable for a part in the scope.
func (s *partSet) checkPart(name string) *UnreadableError {
	p := s.machine.Part(name)
	if p.State.IsReadable() {
		return nil
	}
	err := &UnreadableError{Namespace: name}
	if p.State != placement.Absent {
		err.Reason = s.watchers[p.Watch].reflector.Status().Reason
	}
	return err
}

// Scope returns Options.Scope.
func (i *Informer) Scope() Scope { return i.parts.scope }

// InScope reports whether the informer has a namespace, or is about to. It is true for "".
func (i *Informer) InScope(namespace string) bool { return i.parts.inScope(namespace) }

// Pin keeps a namespace readable until unpin is called once, also if it leaves the scope. Pin fails if the namespace has
// left already, or is not readable.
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

// BeginRead is like Pin, but it also succeeds for a namespace that has left and is still pinned. Until end is called,
// the Store has all objects of the namespace.
func (i *Informer) BeginRead(namespace string) (end func(), err *UnreadableError) {
	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()
	if err := s.checkReadable(namespace); err != nil {
		return nil, err
	}
	return s.pins[s.partOf(namespace)].add(), nil
}

// Get is Store.Get between BeginRead and its end. The object is nil if it does not exist.
func (i *Informer) Get(k watch.Key) (*watch.Object, *UnreadableError) {
	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()
	p := s.machine.Part(s.partOf(k.Namespace))
	if !p.State.IsReadable() {
		return nil, s.checkReadable(k.Namespace)
	}
	object, _ := s.watchers[p.Watch].store.Get(k)
	return (*watch.Object)(object), nil
}

// BeginReadAll is like BeginRead for all parts of the scope. The Namespace of the error is the name of a part.
func (i *Informer) BeginReadAll() (end func(), err *UnreadableError) {
	s := i.parts
	if !s.isDivided.Load() {
		return i.BeginRead("")
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	names, _ := s.wantedParts()
	for _, name := range names {
		if err := s.checkPart(name); err != nil {
			return nil, err
		}
	}
	unpins := make([]func(), len(names))
	for at, name := range names {
		unpins[at] = s.pins[name].add()
	}
	return func() {
		for _, unpin := range unpins {
			unpin()
		}
	}, nil
}

// Unlisted returns an error for each part of the scope that is not readable, like that of BeginReadAll.
func (i *Informer) Unlisted() (errs []*UnreadableError) {
	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()
	names, _ := s.wantedParts()
	for _, name := range names {
		if err := s.checkPart(name); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// PartOf returns the name of the part that has a namespace.
func (i *Informer) PartOf(namespace string) string { return i.parts.partOf(namespace) }

// Parts returns the names of the parts that take memory or are about to.
func (i *Informer) Parts() []string {
	i.parts.mu.RLock()
	defer i.parts.mu.RUnlock()
	return i.parts.machine.Parts()
}

// Serial returns 0 unless a part is ready for Pin. Each time that it becomes so, the number is higher than ever before.
// exists reports whether Parts has it. If the kind has no namespaces, each name stands for its only part.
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

// NotifyParts adds each part to changes that has gone, or whose Serial has grown, until stop is called. The name "" stands
// for all parts.
func (i *Informer) NotifyParts(changes *Changes) (stop func()) { return i.parts.listeners.add(changes) }
