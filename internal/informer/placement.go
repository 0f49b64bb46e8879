package informer

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// maxOwnWatches is the number of namespaces that get a watch each, if the server allows a shared one. A shared
	// watch also delivers the objects of all other namespaces, so it costs more traffic than a few of its own.
	maxOwnWatches = 16
	// maxJoins is the number of namespaces that are listed one by one for the shared watch. More take one list of all.
	maxJoins = 16
	// sharedRetry is the time after which a shared watch that was forbidden is tried again, for a new namespace.
	sharedRetry = 5 * time.Minute
)

// placement is the state of partSet.run. A part stays with its watcher, unless the server forbids that.
type placement struct {
	goroutines    sync.WaitGroup // of watchers and lists
	sharedRefused time.Time      // when the shared watch was last forbidden
}

// removeParts frees the parts that have left the scope or are forbidden, unless they are held. addParts adds a
// forbidden part again.
func (s *partSet) removeParts(wanted map[string]uint64) {
	byWatcher := map[*scopedWatcher][]*part{}
	s.mu.Lock()
	for _, p := range s.parts {
		mustMove := p.watcher.isForbidden.Load() && (p.state == readable || p.watcher == s.shared)
		if p.holds == 0 && (wanted[p.name] == 0 || mustMove) {
			p.epoch = 0 // Hold fails from now on
			byWatcher[p.watcher] = append(byWatcher[p.watcher], p)
		}
	}
	s.mu.Unlock()
	for w, parts := range byWatcher {
		w.remove(parts)
	}
}

// renewParts handles the parts that have left and returned before they were removed. They have missed no event.
func (s *partSet) renewParts(wanted map[string]uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.parts {
		isRevoked := p.state == readable && p.watcher.isForbidden.Load()
		if epoch := wanted[p.name]; epoch != p.epoch && epoch != 0 && !isRevoked {
			p.epoch = epoch
			p.serial = s.nextSerial()
			s.listeners.notify()
		}
	}
}

// addParts gives each new part a watcher.
func (s *partSet) addParts(ctx context.Context, wanted map[string]uint64) {
	var added []string
	for name := range wanted {
		if s.parts[name] == nil { // only this goroutine changes the map
			added = append(added, name)
		}
	}
	slices.Sort(added)
	if s.shared != nil && s.shared.isForbidden.Load() {
		s.sharedRefused = time.Now()
	}
	own := map[string]*scopedWatcher{}
	for _, w := range s.watchers {
		if w != s.shared {
			own[w.namespace] = w
		}
	}
	mustShare := s.scope.options.PartOf != nil || !s.source.Namespaced()
	mayShare := time.Since(s.sharedRefused) >= sharedRetry
	paysToShare := s.shared != nil || len(own)+len(added) > maxOwnWatches
	shares := mustShare || mayShare && paysToShare

	var started []*scopedWatcher
	needsShared := mustShare || shares && len(added) > 0
	if s.shared == nil && needsShared {
		started = append(started, s.addWatcher("", mustShare))
	}
	for _, name := range added {
		w := own[name] // it has one if its list is forbidden
		if w == nil && shares {
			w = s.shared
		} else if w == nil {
			w = s.addWatcher(name, false)
			started = append(started, w)
		}
		p := &part{name: name, watcher: w, epoch: wanted[name]}
		if slices.Contains(started, w) {
			p.state = requested
		}
		s.mu.Lock()
		s.parts[name] = p
		s.mu.Unlock()
	}
	for _, w := range started {
		w.start(ctx)
	}
}

// addWatcher adds a watcher that does not run yet. The namespace "" makes it the shared one.
func (s *partSet) addWatcher(namespace string, isRequired bool) *scopedWatcher {
	s.informer.writing.RLock() // AddIndex must find the watcher, or come first
	defer s.informer.writing.RUnlock()
	w := newScopedWatcher(s, namespace, isRequired)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watchers = append(slices.Clone(s.watchers), w)
	if namespace == "" {
		s.shared = w
	}
	return w
}

// listLateParts has the parts listed that have come to a watcher after its list began.
func (s *partSet) listLateParts(ctx context.Context) {
	watchers := map[*scopedWatcher]bool{}
	for _, p := range s.selectParts(func(p *part) bool { return p.state == unlisted }) {
		watchers[p.watcher] = true
	}
	for w := range watchers {
		w.list(ctx)
	}
}

// stopIdleWatchers stops the watchers without parts. An optional kind can become available by that: it may turn out to
// have no namespaces, or to need a watch for each. The first lists of the new watchers do not report this.
func (s *partSet) stopIdleWatchers() {
	isUnavailable := func(w *scopedWatcher) bool { return w.sink.unavailable.Load() != nil }
	stopped := s.removeIdleWatchers()
	running := s.watchers // only this goroutine changes it
	if slices.ContainsFunc(stopped, isUnavailable) && !slices.ContainsFunc(running, isUnavailable) {
		s.informer.markMissedChanges()
	}
}

// removeIdleWatchers stops the watchers without parts, and returns them.
func (s *partSet) removeIdleWatchers() (stopped []*scopedWatcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	used := map[*scopedWatcher]bool{}
	for _, p := range s.parts {
		used[p.watcher] = true
	}
	var kept []*scopedWatcher
	for _, w := range s.watchers {
		if used[w] || w.isRequired {
			kept = append(kept, w)
			continue
		}
		w.stop()
		stopped = append(stopped, w)
		s.ended = addCounts(s.ended, w.reflector.Status().Counts)
		if w == s.shared {
			s.shared = nil
		} else if s.shared != nil {
			s.shared.raiseFloor(w.reached.Load())
		}
	}
	s.watchers = kept
	return stopped
}
