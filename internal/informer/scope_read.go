package informer

import (
	"maps"
	"slices"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// This file answers questions about an informer's scope, which is the set of
// namespaces that it caches. The scope consists of parts, each of which is a
// namespace, a shard, or all objects: see scope_parts.go. The exported methods
// tell a controller which parts it can work on. The others find the watchers
// that a read or write of a namespace concerns.
//
// A watcher's store may contain a part that is still being listed for the
// scope. Such a part is not visible: neither readers nor handlers get its
// objects. Package placement describes the states of a part.

// Scope returns Options.Scope.
func (i *Informer) Scope() scope.Scope { return i.parts.scope }

// InScope reports whether the informer caches a namespace, or is about to. It
// is true for "".
func (i *Informer) InScope(namespace string) bool { return i.parts.inScope(namespace) }

// PartOf returns the name of the part that contains a namespace.
func (i *Informer) PartOf(namespace string) string { return i.parts.partOf(namespace) }

// Parts returns the names of all parts, including those that are not listed yet
// or are leaving.
func (i *Informer) Parts() []string {
	i.parts.mu.RLock()
	defer i.parts.mu.RUnlock()
	return i.parts.machine.Parts()
}

// ReadableParts is the set of parts whose objects were all in the Store at one moment.
type ReadableParts struct {
	parts *partSet
	names map[string]bool
}

// Has reports whether the set includes the part of a namespace.
func (r *ReadableParts) Has(namespace string) bool { return r.names[r.parts.partOf(namespace)] }

// ReadableParts returns the parts that can be read now, including those that are leaving,
// or nil if the scope has no namespaces or shards. Calls return the same pointer while
// no part changes its state.
func (i *Informer) ReadableParts() *ReadableParts {
	s := i.parts
	if !s.isDivided.Load() {
		return nil
	}

	s.mu.RLock()
	defer s.mu.RUnlock()
	if readable := s.readable.Load(); readable != nil {
		return readable
	}
	readable := &ReadableParts{parts: s, names: map[string]bool{}}
	for _, name := range s.machine.Parts() {
		readable.names[name] = s.machine.Part(name).State.IsReadable()
	}
	s.readable.Store(readable)
	return readable
}

// Unlisted returns the parts of the scope that are not listed yet, each with
// the failure of its list, or nil.
func (i *Informer) Unlisted() map[string]*watcherr.Error {
	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()

	unlisted := map[string]*watcherr.Error{}
	names, _ := s.wantedParts()
	for _, name := range names {
		if !s.machine.Part(name).State.IsReadable() {
			unlisted[name] = s.statusOf(name).Reason
		}
	}
	return unlisted
}

// statusOf returns the status of the watch of a part, which is zero if it has none.
// The caller holds mu.
func (s *partSet) statusOf(name string) reflector.Status {
	p := s.machine.Part(name)
	if p.State == placement.Absent {
		return reflector.Status{}
	}
	return s.watchers[p.Watch].reflector.Status()
}

// Serial lets a controller notice that a part has left the scope and returned.
// It returns a number that grows each time the part becomes ready for Pin, or 0
// while it is not ready. exists reports whether Parts includes the part. If the
// scope is not divided, as for a kind without namespaces, any name stands for
// its only part.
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
func (i *Informer) NotifyParts(changes *scope.Changes) (stop func()) {
	return i.parts.listeners.Add(changes)
}

// CannotList reports whether a part of the scope is not listed, and the
// requests of its watch have failed at least repeatedFailures times in a row.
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

// allWatchers returns the running watchers.
func (s *partSet) allWatchers() []*watcher {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Values(s.watchers))
}

// watchersFor returns the watchers that receive the events of a namespace:
// first the watcher of only that namespace, and then the shared watcher of all
// namespaces, as far as they exist. The shared one is included even if it
// ignores these events now, because the namespace may move to it later. It is
// left out if it is retired: see watcher.isRetired.
func (s *partSet) watchersFor(namespace string) (found []*watcher) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	if own := s.watchers[namespace]; own != nil && namespace != placement.Shared {
		found = append(found, own)
	}
	if shared := s.watchers[placement.Shared]; shared != nil && !shared.isRetired.Load() {
		found = append(found, shared)
	}
	return found
}

// watcherOf returns the watcher that stores a part, or nil if the part is
// unknown or not visible. The caller holds mu.
func (s *partSet) watcherOf(name string) *watcher {
	if p := s.machine.Part(name); p.State.IsVisible() {
		return s.watchers[p.Watch]
	}
	return nil
}

// eachWatcherOf calls f for the watchers that may have visible objects of a
// namespace, or of any namespace if that is "". f runs under mu, so no part
// becomes visible or is dropped between two calls.
func (s *partSet) eachWatcherOf(namespace string, f func(*watcher)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.eachWatcherOfLocked(namespace, f)
}

// eachWatcherOfLocked is eachWatcherOf for a caller that holds mu.
func (s *partSet) eachWatcherOfLocked(namespace string, f func(*watcher)) {
	if namespace != "" || !s.isDivided.Load() {
		if w := s.watcherOf(s.partOf(namespace)); w != nil {
			f(w)
		}
		return
	}

	// The watcher of a single namespace counts only if that is visible. The
	// shared watcher may have both visible and hidden parts, so it always counts,
	// and f can separate them with keepVisible.
	for name, w := range s.watchers {
		if w.hasSeveralParts() || s.watcherOf(name) == w {
			f(w)
		}
	}
}

// collect returns the visible objects among those that read returns for each
// watcher of a namespace. read runs under mu, and must return a slice that
// collect may modify.
func (s *partSet) collect(namespace string, read func(*watcher) []*wire.Object) []*wire.Object {
	var all []*wire.Object
	s.eachWatcherOf(namespace, func(w *watcher) {
		objects := s.keepVisible(w, read(w))
		if all == nil {
			all = objects // saves a copy in the usual case of one watcher
		} else {
			all = append(all, objects...)
		}
	})
	return all
}

// keepVisible removes the objects of hidden parts from objects, which come from
// the store of w. It modifies the slice in place. The caller holds mu.
func (s *partSet) keepVisible(w *watcher, objects []*wire.Object) []*wire.Object {
	if !w.hasSeveralParts() {
		return objects
	}
	return slices.DeleteFunc(objects, func(o *wire.Object) bool {
		return s.watcherOf(s.partOf(o.Key().Namespace)) != w
	})
}

// isVisible reports whether handlers get the changes of a key. The caller holds
// writing.
func (i *Informer) isVisible(k watch.Key) bool {
	return i.parts.machine.Part(i.parts.partOf(k.Namespace)).State.IsVisible()
}
