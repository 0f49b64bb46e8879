package informer

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/informer/scope/placement"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/watch"
)

// watcher is one list and watch with its store. It is the source and the sink of its reflector: it tells the machine
// of each list, and stores the objects of the parts that the machine has given it.
type watcher struct {
	set       *partSet
	name      string // its namespace, or placement.Shared
	store     *store.Store
	sink      *storeSink
	reflector *reflector.Reflector
	// all is the source of all its objects. source is what the reflector reads, and only its goroutine uses it. It
	// selects nothing while the watcher has no part, so a process without shards receives no objects.
	all, source protocol.Source
	wasRevoked  bool // at the last call of handleStatus
	// isRetired is set when other watchers get its namespaces from now on: it has stopped, or is the forbidden shared one.
	isRetired atomic.Bool

	// These fields change in a step, or in the reflector's goroutine while that shares Informer.writing.
	ctx          context.Context // nil before start
	cancel       context.CancelFunc
	isStopped    bool
	isListing    bool              // from Begin until Commit
	reached      uint64            // the version up to which the watcher has got every change, or 0
	joins        map[string]*join  // of each part that is Joining
	floors       map[string]uint64 // by namespace: see setFloor
	listRequests chan struct{}     // nil before the first requestList
}

const (
	// maxPartBackoff limits the pause after a failure in one namespace, so that a Role that comes late is noticed soon.
	maxPartBackoff = 10 * time.Second
	// forbiddenGrace is how long lists may be forbidden without consequences. A kube-apiserver that starts forbids all
	// requests until it has read the roles. The parts of a shared watch would then get a watch each, for good.
	forbiddenGrace = 4 * time.Second
	// repeatedFailures is the number of failures in a row after which the informer goes on without a namespace.
	repeatedFailures = 2
)

// newWatcher returns a watcher that does not run yet. It is called in a step.
func newWatcher(s *partSet, name string) *watcher {
	i := s.informer
	objects, writer := store.New(i.storeOptions())
	w := &watcher{set: s, name: name, store: objects, all: s.source, joins: map[string]*join{}, floors: map[string]uint64{}}
	w.sink = &storeSink{informer: i, writer: writer}
	o := i.options.Reflector
	o.OnStatus = w.handleStatus
	if i.options.Optional || !s.machine.IsRequired(name) {
		o.OnUnavailable = w.handleUnavailable
		o.OnlyForbidden = !i.options.Optional
	}
	if s.isDivided.Load() {
		o.ForbiddenGrace = forbiddenGrace
	}
	if chans.IsClosed(i.synced) { // its namespaces may have been read before, also by another process
		o.Consistent = true
	}
	if name != placement.Shared {
		w.all = s.divisibleSource().InNamespace(name)
		o.Dispensable = true
		o.MaxBackoff = cmp.Or(o.MaxBackoff, maxPartBackoff)
	}
	w.source = w.all
	w.reflector = reflector.New(w, w, o)
	return w
}

// start runs the reflector, if the informer runs.
func (w *watcher) start() {
	if w.set.ctx == nil {
		return
	}
	w.ctx, w.cancel = context.WithCancel(w.set.ctx)
	w.spawn(func(ctx context.Context) { _ = w.reflector.Run(ctx) }) // it returns only the cause of ctx
}

// spawn calls f in a goroutine, with a context that ends with the watcher. It is called in a step.
func (w *watcher) spawn(f func(context.Context)) {
	if ctx := w.ctx; w.set.ctx != nil {
		w.set.goroutines.Go(func() { f(ctx) })
	}
}

func (w *watcher) stop() {
	w.isStopped = true
	w.isRetired.Store(true)
	if w.cancel != nil {
		w.cancel()
	}
}

// step gives the machine an input of this watcher, unless that has stopped.
func (w *watcher) step(input func(*placement.Machine) []placement.Effect) {
	w.set.step(func() []placement.Effect {
		if w.isStopped {
			return nil
		}
		return input(w.set.machine)
	})
}

// hasSeveralParts is false if the watcher's only part has its name.
func (w *watcher) hasSeveralParts() bool { return w.name == placement.Shared && w.set.isDivided.Load() }

// stateOf returns the state of a namespace's part, or Absent if this watcher does not have it. The caller holds
// Informer.writing.
func (w *watcher) stateOf(namespace string) placement.State {
	p := w.set.machine.Part(w.set.partOf(namespace))
	if p.Watch != w.name || w.isStopped {
		return placement.Absent
	}
	return p.State
}

// List implements protocol.Source.
func (w *watcher) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	return w.source.List(ctx, o)
}

// Watch implements protocol.Source.
func (w *watcher) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	return w.source.Watch(ctx, o)
}

// Await implements reflector.Awaiter.
func (w *watcher) Await(ctx context.Context) error {
	awaiter, ok := w.all.(reflector.Awaiter)
	if !ok {
		return errors.ErrUnsupported
	}
	return w.set.missingKind.await(ctx, awaiter)
}

// Begin implements reflector.Sink.
func (w *watcher) Begin(newest bool) {
	w.step(func(m *placement.Machine) []placement.Effect {
		w.isListing = true
		w.endJoins(slices.Collect(maps.Keys(w.joins)))
		w.dropReachedFloors()
		if newest {
			clear(w.floors)
		}
		effects := m.ListBegan(w.name, len(w.floors) == 0)
		w.source = w.all
		if m.IsRequired(w.name) && !m.HasStoredParts(w.name) && w.hasSeveralParts() {
			w.source = w.set.divisibleSource().Empty()
		}
		w.sink.begin(newest)
		return effects
	})
}

// Put implements reflector.Sink.
func (w *watcher) Put(object *wire.Object) (stale bool) {
	w.set.informer.writing.RLock()
	defer w.set.informer.writing.RUnlock()
	return w.stateOf(object.Key().Namespace).IsStored() && w.sink.put(object)
}

// Apply implements reflector.Sink.
func (w *watcher) Apply(t watch.EventType, object *wire.Object) (follows bool) {
	w.set.informer.writing.RLock()
	defer w.set.informer.writing.RUnlock()
	if !w.isListing {
		w.reached = max(w.reached, object.Version().Number())
	}
	namespace := object.Key().Namespace
	switch state := w.stateOf(namespace); {
	case state.IsStored():
		return w.sink.apply(t, object)
	case state == placement.Joining:
		w.joins[namespace].keep(t, object)
	}
	return true
}

// Commit implements reflector.Sink.
func (w *watcher) Commit(version wire.Version, keep bool) {
	if w.set.hasLostNamespaces() {
		w.set.step(w.set.followScope)
	}
	w.sink.commit(version, keep)
	w.step(func(m *placement.Machine) []placement.Effect {
		w.isListing = false
		w.reached = version.Number()
		w.isRetired.Store(false)
		return m.ListEnded(w.name)
	})
}

// Advance implements reflector.Sink.
func (w *watcher) Advance(version wire.Version) {
	w.set.informer.writing.RLock()
	defer w.set.informer.writing.RUnlock()
	w.reached = max(w.reached, version.Number())
	w.sink.writer.Advance(version)
	if w.sink.writer.NoteProgress(time.Now()) {
		w.set.informer.doubtAll(w, reasonBehind)
	}
	w.sink.replayWithdrawn()
}

// Flush implements reflector.Sink.
func (w *watcher) Flush() { w.sink.flush() }

// handleUnavailable handles a list that is forbidden, a failed first list of a namespace, and an optional kind that is
// unavailable.
func (w *watcher) handleUnavailable(reason *watch.Error) {
	if w.set.hasLostNamespaces() {
		w.set.step(w.set.followScope)
	}
	w.step(func(m *placement.Machine) []placement.Effect {
		switch {
		case w.needsOwnWatches(reason):
			w.isRetired.Store(true)
		case w.set.informer.options.Optional:
			w.sink.suspend(reason)
			return m.KindUnavailable(w.name)
		case reason.Type != watch.ErrorForbidden:
			return m.ListFailed(w.name, placement.Failing, time.Now())
		}
		return m.ListFailed(w.name, placement.Forbidden, time.Now())
	})
}

// needsOwnWatches reports whether a failure only says that each namespace needs its own watch.
func (w *watcher) needsOwnWatches(reason *watch.Error) bool {
	isForbidden := reason != nil && reason.Type == watch.ErrorForbidden
	return isForbidden && w.name == placement.Shared && w.set.hasNamespaceParts()
}

// isReplaced reports whether other watchers take the parts of this one, so that its failure is no news.
func (w *watcher) isReplaced(status watch.Status) bool {
	return w.needsOwnWatches(status.Reason) && (!status.Synced || w.isRetired.Load())
}

// handleStatus is the reflector's OnStatus.
func (w *watcher) handleStatus(status watch.Status) {
	i := w.set.informer
	keepsFailing := !status.Synced && status.Phase == watch.PhaseWaiting && status.Failures >= repeatedFailures
	switch {
	case keepsFailing && w.name != placement.Shared:
		w.step(func(m *placement.Machine) []placement.Effect {
			return m.ListFailed(w.name, placement.Failing, time.Now())
		})
	case status.Synced && !chans.IsClosed(i.synced):
		w.step(func(*placement.Machine) []placement.Effect { return nil }) // for markSyncedIfDue
	default:
		i.wakeWaiters()
	}
	if isRevoked := w.isRevoked(); isRevoked != w.wasRevoked {
		w.wasRevoked = isRevoked
		i.options.Reflector.OnStale()
	}
	if onStatus := i.options.Reflector.OnStatus; onStatus != nil && !w.isReplaced(status) {
		onStatus(status)
	}
}

// isStale reports whether the objects of a running watcher may be out of date. A namespace that has become forbidden
// is so at once, because CatchUp does not wait for it. The caller holds partSet.mu.
func (w *watcher) isStale() bool {
	m := w.set.machine
	return m.IsRevoked(w.name) || w.reflector.IsStale() && m.HasReadableParts(w.name)
}

func (w *watcher) isRevoked() bool {
	w.set.mu.RLock()
	defer w.set.mu.RUnlock()
	return w.set.watchers[w.name] == w && w.set.machine.IsRevoked(w.name)
}

// objectsOf returns the stored objects of some parts of the watcher. The names are sorted.
func (w *watcher) objectsOf(parts []string) []*wire.Object {
	if w.hasSeveralParts() && w.set.hasNamespaceParts() {
		return w.sink.writer.IndexedStored(NamespaceIndex, parts...)
	}
	return slices.DeleteFunc(w.sink.writer.AllStored(), func(object *wire.Object) bool {
		_, isInParts := slices.BinarySearch(parts, w.set.partOf(object.Key().Namespace))
		return !isInParts
	})
}

// drop frees the objects of some parts.
func (w *watcher) drop(parts []string) {
	w.endJoins(parts)
	for _, d := range w.set.informer.doubts.all() {
		// The deletion has no known version, so no later state of this watch is certain to have it.
		if d.watcher == w && d.write.IsOutdated != nil && slices.Contains(parts, d.write.Key.Namespace) {
			w.setFloor(d.write.Key.Namespace, math.MaxUint64)
		}
	}
	for _, object := range w.objectsOf(parts) {
		w.sink.writer.Delete(object.Key())
	}
	w.sink.writer.Shrink()
	maps.DeleteFunc(w.sink.deferred.objects, func(k watch.Key, _ *wire.Object) bool {
		return slices.Contains(parts, w.set.partOf(k.Namespace))
	})
}

// requestList has a consistent list made, if the machine still wants it then.
func (w *watcher) requestList() {
	if w.listRequests == nil {
		w.listRequests = make(chan struct{}, 1)
		w.spawn(w.serveListRequests)
	}
	chans.TrySignal(w.listRequests)
}

func (w *watcher) serveListRequests(ctx context.Context) {
	for {
		select {
		case <-w.listRequests:
		case <-ctx.Done():
			return
		}
		if w.set.scope.Shards != nil { // they move one after the other, and would take a list each
			debounce(ctx, w.listRequests)
		}
		if w.wantsList() {
			_ = w.reflector.Refresh(ctx) // it fails only at a stop
		}
	}
}

func (w *watcher) wantsList() bool {
	w.set.mu.RLock()
	defer w.set.mu.RUnlock()
	return w.set.watchers[w.name] == w && w.set.machine.WantsList(w.name)
}
