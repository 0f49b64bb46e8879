package informer

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/watch"
)

// Serial tells the informers of a process apart, which their names do not: two caches
// may select the same objects. No informer has the Serial 0.
type Serial uint64

var lastSerial atomic.Uint64

// Status is a snapshot of an informer's state, for the dashboard, metrics and
// logs. Its fields are read one after the other, so they may be from slightly
// different moments.
type Status struct {
	Serial Serial `json:"-"`
	// Reflector is the state of its watch. If it has several watches, Reflector
	// describes the one with the worst problem, and has the sums of their counts.
	Reflector reflector.Status
	// Scope describes the namespaces of an informer, such as "namespaces with
	// team=web". It is "" if the informer watches all namespaces, or a single
	// named one.
	Scope string
	// IsScopeUnset is the result of scope.Scope.IsUnset.
	IsScopeUnset bool
	// Watches has the state of each watch, sorted by namespace.
	Watches []WatchStatus
	// Handlers has the state of each handler, in the order of registration.
	Handlers []HandlerStatus
	// Objects is the number of objects in the store.
	Objects int
	// Bytes is the size of the objects as the server sent them. The store usually
	// takes less memory.
	Bytes int
	// Assumed is the number of objects that the store shows as this process has
	// written them, because the watch has not delivered these versions yet.
	Assumed int
	// PendingWrites is the number of writes whose results the store does not have
	// yet. Their readers wait.
	PendingWrites int
	// IndexFailures counts the calls of index functions that failed or panicked.
	IndexFailures uint64
	// LastIndexError is the newest failure, or nil.
	LastIndexError error
}

// WatchStatus is the state of one watch of an informer, which may have one for
// each namespace.
type WatchStatus struct {
	// Namespace is "" for a watch of all that the informer selects.
	Namespace string
	// Unavailable is set if the informer goes on without the objects of this
	// watch, because its list is forbidden, its first list fails, or its optional
	// kind is missing.
	Unavailable bool
	reflector.Status
}

// HandlerStatus is the state of an event handler.
type HandlerStatus struct {
	Name      string
	Synced    bool   // it has handled the objects that existed when it was added
	Pending   int    // waiting events
	Delivered uint64 // calls of the handler
	Panics    uint64
}

// Status returns the current state.
func (i *Informer) Status() Status {
	i.mu.Lock()
	handlers := slices.Clone(i.handlers)
	i.mu.Unlock()

	s := Status{Serial: i.serial, Scope: i.Scope().String(), IsScopeUnset: i.Scope().IsUnset()}
	s.Reflector, s.Watches = i.parts.status()
	for _, w := range i.parts.allWatchers() {
		stored := w.store.Stats()
		s.Objects += stored.Objects
		s.Bytes += stored.Bytes
		s.Assumed += stored.Assumed
		s.IndexFailures += stored.IndexFailures
		s.LastIndexError = cmp.Or(stored.LastIndexError, s.LastIndexError)
	}
	s.PendingWrites = len(i.pendingWrites())

	for _, h := range handlers {
		s.Handlers = append(s.Handlers, h.Status())
	}
	return s
}

// Watches returns the state of each watch.
func (i *Informer) Watches() []WatchStatus {
	_, watches := i.parts.status()
	return watches
}

// CannotListAnyPart reports whether the informer is limited to certain
// namespaces, and can list none of them. It is false for an optional kind,
// because the informer can do without that.
func (i *Informer) CannotListAnyPart() bool {
	s := i.parts
	if i.options.Optional {
		return false
	}

	s.mu.RLock()
	defer s.mu.RUnlock()

	for name, w := range s.watchers {
		switch {
		case s.machine.IsRequired(name):
			// The informer is not limited to certain namespaces.
			return false
		case s.machine.FailureOf(name) != placement.NoFailure:
			// The informer has decided to go on without this watch.
		case !s.machine.HasReadableParts(name) && w.reflector.Status().Reason != nil:
			// The first list is failing. FailureOf does not show that while no
			// namespace is readable, unless the list is forbidden.
		default:
			// This watch has listed, or can be expected to.
			return false
		}
	}
	return len(s.watchers) > 0
}

// status returns a summary and the state of each watch. The summary is the
// state of the watch with the worst problem, with the counts of all watches,
// including those that have ended.
func (s *partSet) status() (summary reflector.Status, watches []WatchStatus) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	counts := s.endedCounts
	for _, w := range s.watchers {
		status := w.reflector.Status()
		counts = addCounts(counts, status.Counts)
		if !w.isReplaced(status) {
			watches = append(watches, w.watchStatus(status))
		}
	}
	slices.SortFunc(watches, func(a, b WatchStatus) int {
		return cmp.Compare(a.Namespace, b.Namespace)
	})

	summary = s.informer.summarize(watches)
	summary.Counts = counts
	return summary, watches
}

// watchStatus adds what the informer knows to the status of the watcher's
// reflector. The caller holds partSet.mu.
func (w *watcher) watchStatus(status reflector.Status) WatchStatus {
	// A store also counts as stale while a working watch relists. That is no
	// problem to report, so the status says so only if there is a failure too.
	status.Stale = status.Reason != nil && w.isStale(watch.Key{})
	hasFailed := w.parts.machine.FailureOf(w.name) != placement.NoFailure
	return WatchStatus{
		Namespace:   w.name,
		Unavailable: hasFailed || w.unavailable.Load() != nil,
		Status:      status,
	}
}

// summarize returns the status of the worst watch, with Synced and Stale set
// for the whole informer.
func (i *Informer) summarize(watches []WatchStatus) (summary reflector.Status) {
	isSynced := chans.IsClosed(i.synced)
	switch {
	case len(watches) > 0:
		bySeverity := func(a, b WatchStatus) int { return cmp.Compare(severity(a), severity(b)) }
		summary = slices.MaxFunc(watches, bySeverity).Status
	case chans.IsClosed(i.ended):
		summary.Phase = reflector.PhaseStopped
	case isSynced:
		// An empty scope needs no watch, and that is no problem.
		summary.Phase = reflector.PhaseWatching
	}

	summary.Synced = isSynced
	summary.Stale = slices.ContainsFunc(watches, func(w WatchStatus) bool { return w.Stale })
	return summary
}

// severity ranks a watch for the summary; higher is worse.
func severity(w WatchStatus) int {
	switch {
	case w.Reason != nil && !w.Unavailable:
		return 4 // it fails, and the informer cannot go on without it
	case w.Reason != nil && w.Reason.Type != watcherr.NotFound:
		return 3 // it fails, but the informer goes on without it
	case w.Reason != nil:
		return 2 // the server lacks its kind, and the informer goes on without it
	case w.Phase != reflector.PhaseWatching:
		return 1 // it has no failure, but is not watching, as during a list
	}
	return 0
}

// addCounts returns the sum of each counter in a and b.
func addCounts(a, b reflector.Counts) reflector.Counts {
	a.Lists += b.Lists
	a.Watches += b.Watches
	a.Relists += b.Relists
	a.Events += b.Events
	a.Bookmarks += b.Bookmarks
	a.Items += b.Items
	a.BadObjects += b.BadObjects
	a.Contradictions += b.Contradictions
	a.Timeouts += b.Timeouts
	return a
}

// Availability says which answers the watches of an optional kind have
// received. With several watches, more than one field may be set.
type Availability struct {
	Listed  bool // a watch has not found the kind unavailable
	Missing bool // the server does not have the kind
	Refused bool // the kind is forbidden, or its aggregated server is unreachable
}

// Availability returns what the watches have found out about an optional kind.
// It returns the zero value if the kind is not optional.
func (i *Informer) Availability() (a Availability) {
	if !i.options.Optional {
		return a
	}

	for _, w := range i.parts.allWatchers() {
		switch reason := w.unavailable.Load(); {
		case reason == nil:
			a.Listed = true
		case reason.Type == watcherr.NotFound:
			a.Missing = true
		default:
			a.Refused = true
		}
	}
	return a
}
