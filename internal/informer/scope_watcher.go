package informer

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

const (
	// maxPartBackoff limits the pause after a failure in one namespace, so that a
	// Role that comes late is noticed soon.
	maxPartBackoff = 10 * time.Second

	// forbiddenGrace is how long lists may be forbidden without consequences. A
	// kube-apiserver that starts forbids all requests until it has read the
	// roles. The parts of a shared watch would then get a watch each, for good.
	forbiddenGrace = 4 * time.Second

	// repeatedFailures is the number of failures in a row after which the
	// informer goes on without a namespace.
	repeatedFailures = 2
)

// step gives the machine an input from this watcher. It drops the input if the
// watcher has stopped, because the machine no longer knows it.
func (w *watcher) step(input func(*placement.Machine) []placement.Effect) {
	w.set.step(func() []placement.Effect {
		if w.isStopped {
			return nil
		}
		return input(w.set.machine)
	})
}

// hasSeveralParts reports whether this is the shared watcher of a divided
// scope. Any other watcher has a single part, which has the watcher's name.
func (w *watcher) hasSeveralParts() bool {
	return w.name == placement.Shared && w.set.isDivided.Load()
}

// stateOf returns the state of a namespace's part, or Absent if this watcher
// does not have it. The caller holds Informer.writing.
func (w *watcher) stateOf(namespace string) placement.State {
	p := w.set.machine.Part(w.set.partOf(namespace))
	if p.Watch != w.name || w.isStopped {
		return placement.Absent
	}
	return p.State
}

// handleUnavailable handles a list that is forbidden, a failed first list of a
// namespace, and an optional kind that is unavailable.
func (w *watcher) handleUnavailable(reason *watch.Error) {
	// The request may have revealed that an optional kind is cluster-scoped.
	if w.set.hasLostNamespaces() {
		w.set.step(w.set.followScope)
	}

	w.step(func(m *placement.Machine) []placement.Effect {
		switch {
		case w.needsOwnWatches(reason):
			w.isRetired.Store(true)
		case w.informer.options.Optional:
			w.suspend(reason)
			return m.KindUnavailable(w.name)
		case reason.Type != watch.ErrorForbidden:
			return m.ListFailed(w.name, placement.Failing, time.Now())
		}
		return m.ListFailed(w.name, placement.Forbidden, time.Now())
	})
}

// needsOwnWatches reports whether a failure only says that each namespace needs
// its own watch.
func (w *watcher) needsOwnWatches(reason *watch.Error) bool {
	isForbidden := reason != nil && reason.Type == watch.ErrorForbidden
	return isForbidden && w.name == placement.Shared && w.set.hasNamespaceParts()
}

// isReplaced reports whether watches per namespace replace this forbidden one.
// Its status is then not reported.
func (w *watcher) isReplaced(status reflector.Status) bool {
	return w.needsOwnWatches(status.Reason) && (!status.Synced || w.isRetired.Load())
}

// handleStatus is the reflector's OnStatus.
func (w *watcher) handleStatus(status reflector.Status) {
	i := w.informer

	// Every case wakes those who wait for a change, because a step does that too.
	switch {
	case !status.Synced && keepsFailing(status) && w.name != placement.Shared:
		w.step(func(m *placement.Machine) []placement.Effect {
			return m.ListFailed(w.name, placement.Failing, time.Now())
		})
	case status.Synced && !chans.IsClosed(i.synced):
		w.set.updateSynced()
	default:
		i.notifyChange()
	}

	// The result of CannotList may have changed.
	if keepsFailing(status) {
		w.set.listeners.Announce(w.name)
	}

	if onStatus := i.options.Reflector.OnStatus; onStatus != nil && !w.isReplaced(status) {
		onStatus(status)
	}
}

// objectsOf returns the stored objects of some parts of the watcher. parts must
// be sorted.
func (w *watcher) objectsOf(parts []string) []*wire.Object {
	if w.hasSeveralParts() && w.set.hasNamespaceParts() {
		return w.writer.IndexedStored(NamespaceIndex, parts...)
	}

	return slices.DeleteFunc(w.writer.AllStored(), func(object *wire.Object) bool {
		_, isInParts := slices.BinarySearch(parts, w.set.partOf(object.Key().Namespace))
		return !isInParts
	})
}

// drop frees the objects of some parts.
func (w *watcher) drop(parts []string) {
	w.endJoins(parts)

	for _, p := range w.informer.pendingWrites() {
		// The write has no known version, so no later state of this watch is
		// certain to have it.
		if p.watcher == w && p.IsShownBy != nil && slices.Contains(parts, p.Key.Namespace) {
			w.setFloor(p.Key.Namespace, math.MaxUint64)
		}
	}

	for _, object := range w.objectsOf(parts) {
		w.writer.Delete(object.Key())
	}
	w.writer.Shrink()

	// Otherwise the end of the running list would bring the objects back.
	maps.DeleteFunc(w.deferred, func(k watch.Key, _ deferredChange) bool {
		return slices.Contains(parts, w.set.partOf(k.Namespace))
	})
}

// requestList asks for a consistent relist in the background. It is skipped if
// no part needs it by then.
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
		if w.set.scope.Shards != nil {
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
	w.set.mu.RLock()
	defer w.set.mu.RUnlock()
	return w.set.watchers[w.name] == w && w.set.machine.WantsList(w.name)
}
