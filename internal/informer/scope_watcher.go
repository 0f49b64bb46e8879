package informer

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/watch"
)

// This file connects a watcher to its informer's scope, which is the set of
// namespaces that the informer caches. The scope consists of parts (namespaces
// or shards), and the placement.Machine assigns each part either to a watcher
// of its own, or to the shared watcher of all namespaces: see scope_parts.go.
//
// The watcher reports its lists and failures to that machine, and carries out
// the machine's requests, such as dropping a part or listing again. Both happen
// "in a step", that is, under the locks of partSet.step.

const (
	// maxPartBackoff is the default of reflector.Options.MaxBackoff for the watch
	// of a single namespace. It is short, so that a Role that is created after
	// its namespace is noticed soon.
	maxPartBackoff = 10 * time.Second

	// forbiddenGrace is the reflector.Options.ForbiddenGrace of a divided scope.
	// A kube-apiserver that is starting forbids all requests until it has read
	// the roles. Without a grace period, each restart would move the namespaces
	// of the shared watch to a watch each, where they would stay.
	forbiddenGrace = 4 * time.Second

	// repeatedFailures is the number of failures in a row from which a watch
	// counts as failing, so that the informer stops waiting for it.
	repeatedFailures = 2
)

// step gives the machine an input from this watcher. It drops the input if the
// watcher has stopped, because the machine no longer knows it.
func (w *watcher) step(input func(*placement.Machine) []placement.Effect) {
	w.parts.step(func() []placement.Effect {
		if w.isStopped {
			return nil
		}
		return input(w.parts.machine)
	})
}

// hasSeveralParts reports whether this is the shared watcher of a divided
// scope. Any other watcher has a single part, which has the watcher's name.
func (w *watcher) hasSeveralParts() bool {
	return w.name == placement.Shared && w.parts.isDivided.Load()
}

// stateOf returns the state of a namespace's part, or Absent if this watcher
// does not have it. The caller holds Informer.writing.
func (w *watcher) stateOf(namespace string) placement.State {
	p := w.parts.machine.Part(w.parts.partOf(namespace))
	if p.Watch != w.name || w.isStopped {
		return placement.Absent
	}
	return p.State
}

// beginListInScope tells the machine that a list begins, and chooses the source
// for that list. It is called in a step, after resetList.
func (w *watcher) beginListInScope(m *placement.Machine) []placement.Effect {
	// This list replaces the joins that are under way.
	w.endJoins(slices.Collect(maps.Keys(w.joins)))

	// Parts that wait for their first list may use this one only if it cannot be
	// older than what readers have seen of them. w.floors holds the versions that
	// they have seen, and a consistent list is at least as new as all of those.
	w.dropReachedFloors()
	if w.isConsistent {
		clear(w.floors)
	}
	isRecent := len(w.floors) == 0
	effects := m.ListBegan(w.name, isRecent)

	// A process that holds no shard needs no objects. It watches an almost empty
	// selection, which still shows whether it has the RBAC permissions.
	w.source = w.fullSource
	isIdle := m.IsRequired(w.name) && !m.HasStoredParts(w.name) && w.hasSeveralParts()
	if isIdle {
		w.source = w.parts.divisibleSource().Empty()
	}
	return effects
}

// handleUnavailable is the reflector's OnUnavailable. It tells the machine that
// the informer must go on without this watch, because its list is forbidden,
// the first list of its namespace fails, or its optional kind is unavailable.
func (w *watcher) handleUnavailable(reason *watcherr.Error) {
	// The request may have revealed that an optional kind is cluster-scoped.
	if w.parts.hasLostNamespaces() {
		w.parts.step(w.parts.followScope)
	}

	w.step(func(m *placement.Machine) []placement.Effect {
		switch {
		case w.needsOwnWatches(reason):
			// RBAC may still allow single namespaces, so even an optional kind does not
			// count as unavailable. The machine gives each namespace its own watch.
			w.isRetired.Store(true)
			return m.ListFailed(w.name, placement.Forbidden, time.Now())
		case w.informer.options.Optional:
			w.suspend(reason)
			return m.KindUnavailable(w.name)
		case reason.Type == watcherr.Forbidden:
			return m.ListFailed(w.name, placement.Forbidden, time.Now())
		default:
			return m.ListFailed(w.name, placement.Failing, time.Now())
		}
	})
}

// needsOwnWatches reports whether reason, which may be nil, forbids a watch of
// all namespaces that could be replaced by a watch for each namespace.
func (w *watcher) needsOwnWatches(reason *watcherr.Error) bool {
	isForbidden := reason != nil && reason.Type == watcherr.Forbidden
	return isForbidden && w.name == placement.Shared && w.parts.hasNamespaceParts()
}

// isReplaced reports whether this is a forbidden shared watch that watches per
// namespace replace. Its failure is then harmless, and is not reported to the
// user. A watch that has synced is replaced only after forbiddenGrace, when
// handleUnavailable retires it.
func (w *watcher) isReplaced(status reflector.Status) bool {
	return w.needsOwnWatches(status.Reason) && (!status.Synced || w.isRetired.Load())
}

// handleStatus is the reflector's OnStatus. It passes a new status on to the
// machine, to those who wait, and to the user.
func (w *watcher) handleStatus(status reflector.Status) {
	i := w.informer
	cannotListNamespace := !status.Synced && keepsFailing(status) && w.name != placement.Shared

	// Readers may be waiting for the new status. The first two cases run a step,
	// which calls wakeWaiters itself.
	switch {
	case cannotListNamespace:
		w.step(func(m *placement.Machine) []placement.Effect {
			return m.ListFailed(w.name, placement.Failing, time.Now())
		})
	case status.Synced && !chans.IsClosed(i.synced):
		w.parts.updateSynced()
	default:
		i.wakeWaiters()
	}

	// The result of CannotList may have changed.
	if keepsFailing(status) {
		w.parts.listeners.Announce(w.name)
	}

	if onStatus := i.options.Reflector.OnStatus; onStatus != nil && !w.isReplaced(status) {
		onStatus(status)
	}
}

// objectsOf returns the stored objects of some parts of the watcher. parts must
// be sorted.
func (w *watcher) objectsOf(parts []string) []*wire.Object {
	if w.hasSeveralParts() && w.parts.hasNamespaceParts() {
		return w.writer.IndexedStored(NamespaceIndex, parts...)
	}

	return slices.DeleteFunc(w.writer.AllStored(), func(object *wire.Object) bool {
		_, isInParts := slices.BinarySearch(parts, w.parts.partOf(object.Key().Namespace))
		return !isInParts
	})
}

// drop frees the objects of some parts, which must be sorted. It is called in a
// step.
func (w *watcher) drop(parts []string) {
	w.endJoins(parts)

	// A pending write with IsShownBy is recognized by the content of its object.
	// Its version may be unknown, so no later state of this watch is certain to
	// include it. If its namespace returns, only a consistent list will do, which
	// the highest possible floor enforces.
	for _, p := range w.informer.pendingWrites() {
		awaitsContent := p.watcher == w && p.IsShownBy != nil
		if awaitsContent && slices.Contains(parts, p.Key.Namespace) {
			w.setFloor(p.Key.Namespace, math.MaxUint64)
		}
	}

	for _, object := range w.objectsOf(parts) {
		w.writer.Delete(object.Key())
	}
	w.writer.Shrink()

	// Forget the deferred changes of these parts too, or the end of the running
	// list would bring their objects back.
	w.deferred.dropAll(func(k watch.Key) bool {
		return slices.Contains(parts, w.parts.partOf(k.Namespace))
	})
}

// requestList asks for a consistent relist in the background, for parts that
// have entered the scope. Unlike relist, it does not make the store stale, and
// the list is skipped if no part needs it by then. requestList is called in a
// step.
func (w *watcher) requestList() {
	if w.listRequests == nil {
		w.listRequests = make(chan struct{}, 1)
		w.spawn(w.serveListRequests)
	}
	chans.TrySignal(w.listRequests)
}

// serveListRequests carries out the relists of requestList until ctx ends.
func (w *watcher) serveListRequests(ctx context.Context) {
	for {
		select {
		case <-w.listRequests:
		case <-ctx.Done():
			return
		}

		// Shards arrive one by one, so wait a moment to let them share a relist.
		if w.parts.scope.Shards != nil {
			debounce(ctx, w.listRequests)
		}

		if w.wantsList() {
			_ = w.reflector.Refresh(ctx) // it fails only at a stop
		}
	}
}

// wantsList reports whether the watcher is still running and has parts that
// need a relist.
func (w *watcher) wantsList() bool {
	w.parts.mu.RLock()
	defer w.parts.mu.RUnlock()
	return w.parts.watchers[w.name] == w && w.parts.machine.WantsList(w.name)
}
