package informer

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/watch"
)

// watcher is one Reflector with its Store. An informer has just one, unless its
// Scope needs a watch for each namespace. As the reflector's Sink, it stores
// each change and passes it on to the handlers.
//
// Some of its methods are called "in a step", that is, from partSet.step. The
// caller then holds Informer.writing exclusively, and Informer.mu.
type watcher struct {
	informer  *Informer
	reflector *reflector.Reflector
	store     *store.Store
	writer    *store.Writer // of store

	// The following fields track lists (see relist.go). The reflector's goroutine
	// changes them, and drop also prunes deferred in a step.

	// synced is set once a list has ended, or has found an optional kind
	// unavailable.
	synced bool

	// deferred holds the changes that wait for the end of the running list. It is
	// nil between lists, and while a first list is being stored as it arrives.
	deferred map[watch.Key]deferredChange

	// listsBegun counts the consistent lists. listsEnded is the number of the
	// last one that was complete, or has found an optional kind unavailable.
	listsBegun, listsEnded atomic.Uint64

	// These fields describe the running list.
	isConsistent bool // it shows the server's newest state
	hasRemoved   bool // it has an object that this process has removed
	hasOlder     bool // it has an older version of a stored object

	// unavailable is why an optional kind cannot be listed. It is set from
	// suspend until the end of the next list.
	unavailable atomic.Pointer[watch.Error]

	// staleMarks counts the calls of markStale that have not been undone. Any
	// goroutine may change it.
	staleMarks atomic.Int32

	// The remaining fields tie the watcher to the scope (see scope_watcher.go).
	parts *partSet
	name  string // its namespace, or placement.Shared for all namespaces

	// fullSource selects all the watcher's objects. source is what the reflector
	// reads, and changes only in Begin. It selects almost nothing while this
	// process holds no shard.
	fullSource, source protocol.Source

	// isRetired is set when other watchers take over its namespaces, because it
	// has stopped, or because RBAC forbids its cluster-wide requests.
	isRetired atomic.Bool

	// These fields change while Informer.writing is held: either exclusively, or
	// shared by the reflector's goroutine.
	ctx          context.Context // nil before start
	cancel       context.CancelFunc
	isStopped    bool
	isListing    bool              // from Begin until Commit
	reached      uint64            // it has received every change up to this version
	joins        map[string]*join  // of each part that is Joining
	floors       map[string]uint64 // by namespace: see setFloor
	listRequests chan struct{}     // nil before the first requestList
}

// newWatcher returns a watcher that does not run yet. It is called in a step.
func newWatcher(s *partSet, name string) *watcher {
	i := s.informer
	objects, writer := store.New(store.Options{Indexes: i.indexes})
	w := &watcher{
		informer:   i,
		parts:      s,
		name:       name,
		store:      objects,
		writer:     writer,
		fullSource: s.source,
		joins:      map[string]*join{},
		floors:     map[string]uint64{},
	}

	if name != placement.Shared {
		w.fullSource = s.divisibleSource().InNamespace(name)
	}
	w.source = w.fullSource

	// The watcher is both the source and the sink of its reflector.
	w.reflector = reflector.New(w, w, w.reflectorOptions())
	return w
}

// reflectorOptions adapts Options.Reflector to this watcher.
func (w *watcher) reflectorOptions() reflector.Options {
	i := w.informer
	o := i.options.Reflector
	o.OnStatus = w.handleStatus

	// If the informer can go on without this watch, it must learn when the server
	// refuses it.
	if i.options.Optional || !w.parts.machine.IsRequired(w.name) {
		o.OnUnavailable = w.handleUnavailable
		o.OnlyForbidden = !i.options.Optional
	}
	if w.parts.isDivided.Load() {
		o.ForbiddenGrace = forbiddenGrace
	}

	// The namespaces of a late watcher may have been read before, even by another
	// process, so it must not start from an older state.
	if chans.IsClosed(i.synced) {
		o.Consistent = true
	}

	// One failing namespace must not hold up the others.
	if w.name != placement.Shared {
		o.Dispensable = true
		o.MaxBackoff = cmp.Or(o.MaxBackoff, maxPartBackoff)
	}
	return o
}

// start runs the reflector. It does nothing before Informer.Run, which then
// starts the watcher through startWatchers.
func (w *watcher) start() {
	if w.parts.ctx == nil {
		return
	}

	w.ctx, w.cancel = context.WithCancel(w.parts.ctx)

	// Run returns no error other than the cause of ctx.
	w.spawn(func(ctx context.Context) { _ = w.reflector.Run(ctx) })
}

// spawn calls f in a goroutine, with a context that ends with the watcher. It
// does nothing unless the informer is running. It is called in a step.
func (w *watcher) spawn(f func(context.Context)) {
	if ctx := w.ctx; w.parts.ctx != nil {
		w.parts.goroutines.Go(func() { f(ctx) })
	}
}

// stop cancels the watcher's goroutines without waiting for them. It is called
// in a step.
func (w *watcher) stop() {
	w.isStopped = true
	w.isRetired.Store(true)
	if w.cancel != nil {
		w.cancel()
	}
}

// List implements protocol.Source. The reflector reads through the watcher so
// that Begin can switch the source.
func (w *watcher) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	return w.source.List(ctx, o)
}

// Watch implements protocol.Source.
func (w *watcher) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	return w.source.Watch(ctx, o)
}
