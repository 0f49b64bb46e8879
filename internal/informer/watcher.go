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
type watcher struct {
	informer  *Informer
	reflector *reflector.Reflector
	store     *store.Store
	writer    *store.Writer // of store

	// The following fields track lists (see list.go). Only the reflector's
	// goroutine changes them.
	synced bool // it has had one list

	// deferred has the changes that wait for the end of the running list. It is
	// nil between lists, and while a first list is being stored as it arrives.
	deferred map[watch.Key]deferredChange

	// listsBegun counts the consistent lists. listsEnded is the number of the
	// last one that was complete, or has found an optional kind unavailable.
	listsBegun, listsEnded atomic.Uint64

	// These fields describe the running list.
	isConsistent bool // it shows the server's newest state
	hasReturned  bool // it has an object that this process has removed
	hasOlder     bool // it has an older version of a stored object

	// unavailable is why an optional kind cannot be listed. It is set from
	// suspend until the end of the next list.
	unavailable atomic.Pointer[watch.Error]

	// staleMarks counts the calls of markStale that have not been undone. Any
	// goroutine may change it.
	staleMarks atomic.Int32

	// The remaining fields tie the watcher to the scope (see scope_watcher.go).
	set  *partSet
	name string // its namespace, or placement.Shared

	// all is the source of all the watcher's objects. source is what the
	// reflector reads, and changes only in Begin. It selects nothing while the
	// watcher has no part, so a process without shards receives no objects.
	all, source protocol.Source

	// isRetired is set when other watchers get its namespaces from now on: it has
	// stopped, or is the forbidden shared one.
	isRetired atomic.Bool

	// These fields change in partSet.step, or in the reflector's goroutine while
	// it holds Informer.writing for reading.
	ctx          context.Context // nil before start
	cancel       context.CancelFunc
	isStopped    bool
	isListing    bool              // from Begin until Commit
	reached      uint64            // the version up to which the watcher has got every change, or 0
	joins        map[string]*join  // of each part that is Joining
	floors       map[string]uint64 // by namespace: see setFloor
	listRequests chan struct{}     // nil before the first requestList
}

// newWatcher returns a watcher that does not run yet. It is called in a step.
func newWatcher(s *partSet, name string) *watcher {
	i := s.informer
	objects, writer := store.New(i.storeOptions())
	w := &watcher{
		informer: i,
		set:      s,
		name:     name,
		store:    objects,
		writer:   writer,
		all:      s.source,
		joins:    map[string]*join{},
		floors:   map[string]uint64{},
	}

	o := i.options.Reflector
	o.OnStatus = w.handleStatus
	if i.options.Optional || !s.machine.IsRequired(name) {
		o.OnUnavailable = w.handleUnavailable
		o.OnlyForbidden = !i.options.Optional
	}
	if s.isDivided.Load() {
		o.ForbiddenGrace = forbiddenGrace
	}

	// The namespaces of a late watcher may have been read before, even by another
	// process, so it must not start from an older state.
	if chans.IsClosed(i.synced) {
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

// start runs the reflector. It does nothing before Informer.Run, which then
// starts the watcher through startWatchers.
func (w *watcher) start() {
	if w.set.ctx == nil {
		return
	}

	w.ctx, w.cancel = context.WithCancel(w.set.ctx)

	// Run returns no error other than the cause of ctx.
	w.spawn(func(ctx context.Context) { _ = w.reflector.Run(ctx) })
}

// spawn calls f in a goroutine, with a context that ends with the watcher. It
// is called in a step.
func (w *watcher) spawn(f func(context.Context)) {
	if ctx := w.ctx; w.set.ctx != nil {
		w.set.goroutines.Go(func() { f(ctx) })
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

// List implements protocol.Source.
func (w *watcher) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	return w.source.List(ctx, o)
}

// Watch implements protocol.Source.
func (w *watcher) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	return w.source.Watch(ctx, o)
}
