package informer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/protocol"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/watch"
)

// watcher is one list and watch with its store. An informer without a scope has one.
type watcher struct {
	namespace string // "" unless it is that of one namespace of a scope
	store     *store.Store
	sink      *storeSink
	reflector *reflector.Reflector
}

// newWatcher returns a watcher without a reflector. The caller holds Informer.writing, unless the informer is new.
func newWatcher(i *Informer, namespace string) *watcher {
	s, writer := store.New(storeOptions(i.indexes))
	return &watcher{namespace: namespace, store: s, sink: &storeSink{informer: i, writer: writer}}
}

// scopedWatcher is a watcher that stores only some parts. It is the source and the sink of its reflector, and
// passes the objects of these parts on.
type scopedWatcher struct {
	*watcher
	set *partSet
	// isRequired is set if the parts cannot have watches of their own. The watcher then also runs without parts,
	// so the informer is synced only if it may list.
	isRequired bool
	stop       context.CancelFunc
	// source is what the reflector reads, and only its goroutine uses it. Begin sets it to whole, or to empty if the
	// watcher is required and has no parts. So a process without shards receives no objects.
	source, whole, empty protocol.Source

	// isForbidden is set from a forbidden list until the end of the next one. It stays unset if isRequired is set,
	// and for a namespace of an optional kind: see Informer.Unavailable.
	isForbidden atomic.Bool
	// isBroken is set from a first list of a namespace that the server has failed to make, until the end of the next one.
	isBroken atomic.Bool
	// reached is the version up to which the watcher has got every change, or 0. It changes under mu.
	reached atomic.Uint64
	// floor is the highest version that a stopped watcher had reached. Its namespace may return to this one, and
	// must not go back then.
	floor atomic.Uint64

	mu        sync.Mutex // held while the store changes
	listing   bool       // from Begin until Commit
	omissions omissions
}

// maxPartBackoff limits the pause after a failure, so that a Role that comes late is noticed soon.
const maxPartBackoff = 10 * time.Second

// forbiddenGrace is how long a watcher keeps its parts while its lists are forbidden. A kube-apiserver that starts
// forbids all requests until it has read the roles. The parts of a shared watch would then get a watch each, for good.
const forbiddenGrace = 4 * time.Second

func newScopedWatcher(s *partSet, namespace string, isRequired bool) *scopedWatcher {
	w := &scopedWatcher{watcher: newWatcher(s.informer, namespace), set: s, isRequired: isRequired}
	o := s.informer.options.Reflector
	onStatus := o.OnStatus
	o.OnStatus = func(status watch.Status) {
		if !chans.IsClosed(s.informer.synced) {
			chans.TrySignal(s.wake)
		}
		if onStatus != nil && !w.isReplaced(status) {
			onStatus(status)
		}
	}
	if s.informer.options.Optional || !isRequired {
		o.OnUnavailable = w.suspend
		o.ForbiddenGrace = forbiddenGrace
		o.OnlyForbidden = !s.informer.options.Optional
	}
	if chans.IsClosed(s.informer.synced) { // its namespaces may have been read before, also by another process
		o.Consistent = true
	}
	w.whole = s.source
	if namespace != "" {
		w.whole = s.source.InNamespace(namespace)
		o.Dispensable = true
		o.MaxBackoff = cmp.Or(o.MaxBackoff, maxPartBackoff)
	}
	if isRequired {
		w.empty = s.source.Empty()
	}
	w.source = w.whole
	w.reflector = reflector.New(w, w, o)
	return w
}

// List implements protocol.Source.
func (w *scopedWatcher) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	return openOmitting(ctx, w, func(omit []string) (protocol.ListStream, error) {
		o.Omit = omit
		return w.source.List(ctx, o)
	})
}

// Watch implements protocol.Source.
func (w *scopedWatcher) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	stream, err := openOmitting(ctx, w, func(omit []string) (protocol.Stream, error) {
		o.Omit = omit
		return w.source.Watch(ctx, o)
	})
	if err != nil {
		return nil, err
	}
	return w.endIfWasteful(ctx, stream), nil
}

// Await implements reflector.Awaiter.
func (w *scopedWatcher) Await(ctx context.Context) error {
	awaiter, ok := w.whole.(reflector.Awaiter)
	if !ok {
		return errors.ErrUnsupported
	}
	return w.set.missingKind.await(ctx, awaiter)
}

func (w *scopedWatcher) start(ctx context.Context) {
	ctx, w.stop = context.WithCancel(ctx)
	w.set.goroutines.Go(func() { _ = w.reflector.Run(ctx) }) // it returns only the cause of ctx
}

// isProbeFailure reports whether a failure only says that each namespace needs its own watch.
func (w *scopedWatcher) isProbeFailure(reason *watch.Error) bool {
	if w.namespace != "" || w.isRequired {
		return false
	}
	return reason != nil && reason.Type == watch.ErrorForbidden
}

// isReplaced reports whether other watchers take the parts of this one, so that its failure is no news.
func (w *scopedWatcher) isReplaced(status watch.Status) bool {
	neverListed := w.reached.Load() == 0
	return w.isProbeFailure(status.Reason) && (neverListed || w.isForbidden.Load())
}

// isExpectedToList reports whether the informer waits for the watcher before it counts as synced.
func (w *scopedWatcher) isExpectedToList() bool {
	status := w.reflector.Status()
	return w.namespace == "" || status.Reason == nil && !w.isForbidden.Load()
}

// cannotList reports whether the informer goes on without the parts of the watcher.
func (w *scopedWatcher) cannotList() bool { return w.isForbidden.Load() || w.isBroken.Load() }

func (w *scopedWatcher) raiseFloor(version uint64) { w.floor.Store(max(w.floor.Load(), version)) }

// partFor returns the state of the part that this watcher has for an object. The caller holds mu.
func (w *scopedWatcher) partFor(object *wire.Object) (*part, partState) {
	s := w.set
	s.mu.RLock()
	defer s.mu.RUnlock()
	p := s.parts[s.partOf(object.Key().Namespace)]
	if p == nil || p.watcher != w {
		return nil, unlisted
	}
	return p, p.state
}

// partsIn returns the parts of the watcher in a state.
func (w *scopedWatcher) partsIn(state partState) []*part {
	return w.set.selectParts(func(p *part) bool { return p.watcher == w && p.state == state })
}

// setState changes the state of parts that are not readable. The caller holds mu.
func (w *scopedWatcher) setState(state partState, parts ...*part) {
	w.set.mu.Lock()
	defer w.set.mu.Unlock()
	for _, p := range parts {
		p.state = state
		p.endJoin()
	}
}

// Begin implements reflector.Sink. The list is also the first one of the parts that wait.
func (w *scopedWatcher) Begin(newest bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listing = true
	w.setState(unlisted, w.partsIn(joining)...) // their backlogs would have a gap
	if newest || w.reached.Load() >= w.floor.Load() {
		w.setState(listing, w.partsIn(unlisted)...)
		w.setState(listing, w.partsIn(requested)...)
	}
	w.source = w.whole
	if w.isRequired && len(w.partsIn(listing))+len(w.partsIn(readable)) == 0 {
		w.source = w.empty
	}
	w.sink.Begin(newest)
}

// Put implements reflector.Sink.
func (w *scopedWatcher) Put(object *wire.Object) (stale bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, state := w.partFor(object); state != listing && state != readable {
		w.noteDropped(object.Key())
		return false
	}
	return w.sink.Put(object)
}

// Apply implements reflector.Sink.
func (w *scopedWatcher) Apply(t watch.EventType, object *wire.Object) (follows bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.listing {
		w.reached.Store(max(w.reached.Load(), object.Version().Number()))
	}
	switch p, state := w.partFor(object); state {
	case listing, readable:
		return w.sink.Apply(t, object)
	case joining:
		p.backlog.events = append(p.backlog.events, backlogEvent{t, object.Clone()})
	default:
		w.noteDropped(object.Key())
	}
	return true
}

// Commit implements reflector.Sink.
func (w *scopedWatcher) Commit(version wire.Version, keep bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listing = false
	w.reached.Store(version.Number())
	w.sink.Commit(version, keep)
	w.isForbidden.Store(false)
	w.isBroken.Store(false)
	w.set.makeReadable(w, w.partsIn(listing))
	chans.TrySignal(w.set.wake)
}

// Advance implements reflector.Sink.
func (w *scopedWatcher) Advance(version wire.Version) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reached.Store(max(w.reached.Load(), version.Number()))
	w.sink.Advance(version)
}

// Flush implements reflector.Sink.
func (w *scopedWatcher) Flush() { w.sink.Flush() }

// suspend handles a list that is forbidden, a failed first list of a namespace, and an optional kind that is unavailable.
func (w *scopedWatcher) suspend(reason *watch.Error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer chans.TrySignal(w.set.wake)
	if w.set.informer.options.Optional && !w.isProbeFailure(reason) {
		w.sink.suspend(reason)
		w.set.makeReadable(w, w.partsIn(listing))
		return
	}
	if reason.Type != watch.ErrorForbidden {
		w.isBroken.Store(true)
		return
	}
	w.isForbidden.Store(true)
	revoked := w.partsIn(readable)
	w.set.mu.Lock()
	defer w.set.mu.Unlock()
	for _, p := range revoked {
		p.epoch = 0
	}
}

// objectsOf returns the stored objects of some parts.
func (w *scopedWatcher) objectsOf(parts []*part) []*wire.Object {
	names := map[string]bool{}
	for _, p := range parts {
		names[p.name] = true
	}
	var objects []*wire.Object
	for _, object := range w.sink.writer.AllStored() {
		if names[w.set.partOf(object.Key().Namespace)] {
			objects = append(objects, object)
		}
	}
	return objects
}

// remove takes some parts from the informer, and frees their objects.
func (w *scopedWatcher) remove(parts []*part) {
	s := w.set
	w.mu.Lock()
	defer w.mu.Unlock()
	s.informer.writing.RLock()
	defer s.informer.writing.RUnlock()
	for _, object := range s.detach(w, parts) {
		w.sink.writer.Delete(object.Key())
		w.noteDropped(object.Key())
	}
	w.sink.writer.Shrink()
	maps.DeleteFunc(w.sink.stale.objects, func(_ watch.Key, object *wire.Object) bool {
		p, _ := w.partFor(object)
		return p == nil
	})
}

// backlog has the events of a joining part.
type backlog struct {
	events     []backlogEvent
	cancelList context.CancelFunc
}

// endJoin drops the backlog, and ends the list for it. The caller holds the watcher's mu.
func (p *part) endJoin() {
	if p.backlog != nil {
		p.backlog.cancelList()
		p.backlog = nil
	}
}

type backlogEvent struct {
	eventType watch.EventType
	object    *wire.Object
}

// list makes sure that the unlisted parts are listed. A namespace is listed alone, at the version that the watch has
// reached. So the watch goes on, and its later events apply to that list. Other parts need a list of the whole watcher.
func (w *scopedWatcher) list(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	parts := w.partsIn(unlisted)
	version := w.reached.Load()
	isUnavailable := w.sink.unavailable.Load() != nil
	switch {
	case len(parts) == 0, w.isForbidden.Load(): // the reflector tries again
	case w.isRequired, slices.ContainsFunc(parts, w.set.scope.awaitsRefresh), isUnavailable:
		w.requestList(ctx, parts...)
	case w.listing: // Commit leads back here
	case len(parts) > maxJoins, version == 0, version < w.floor.Load(), slices.ContainsFunc(parts, w.isOmitted):
		w.requestList(ctx, parts...)
	default:
		w.setState(joining, parts...)
		for _, p := range parts {
			listing, cancel := context.WithTimeout(ctx, joinTimeout)
			b := &backlog{cancelList: cancel}
			p.backlog = b
			source := w.set.source.InNamespace(p.name)
			w.set.goroutines.Go(func() {
				objects, err := listAt(listing, source, version)
				w.join(ctx, p, b, objects, err)
			})
		}
	}
}

// requestList starts a consistent list of the whole watcher. The caller holds mu.
func (w *scopedWatcher) requestList(ctx context.Context, parts ...*part) {
	w.setState(requested, parts...)
	refresh := w.reflector.Refresh
	if slices.ContainsFunc(parts, w.set.scope.awaitsRefresh) {
		refresh = w.set.informer.RefreshTogether
	}
	w.set.goroutines.Go(func() { _ = refresh(ctx) }) // it fails only at a stop
}

// joinTimeout limits the list of one namespace, and so the length of its backlog.
const joinTimeout = 30 * time.Second

// join handles the result of the list for a backlog. It stores both, and makes the part readable.
func (w *scopedWatcher) join(ctx context.Context, p *part, b *backlog, objects []*wire.Object, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.backlog != b { // the part has left, or the watcher lists
		return
	}
	if err != nil { // the server may no longer have the version
		w.requestList(ctx, p)
		return
	}
	w.set.informer.writing.RLock()
	defer w.set.informer.writing.RUnlock()
	for _, object := range objects {
		w.sink.writer.Put(object, false)
	}
	for _, e := range b.events {
		switch e.eventType {
		case watch.EventAdded, watch.EventModified:
			w.sink.writer.Put(e.object, false)
		case watch.EventDeleted:
			w.sink.writer.Delete(e.object.Key())
		}
	}
	w.set.makeReadable(w, []*part{p})
	chans.TrySignal(w.set.wake)
}

// listAt returns the objects of a source as they were at a version.
func listAt(ctx context.Context, source protocol.Source, version uint64) ([]*wire.Object, error) {
	exact := strconv.FormatUint(version, 10)
	list, err := source.List(ctx, protocol.ListOptions{ResourceVersion: exact, Exact: true})
	if err != nil {
		return nil, err
	}
	defer list.Close()
	var objects []*wire.Object
	for {
		object, err := list.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		objects = append(objects, (*wire.Object)(object).Clone())
	}
	if listed, _ := list.Meta(); listed != exact {
		return nil, errOtherVersion
	}
	return objects, nil
}

var errOtherVersion = &watch.Error{Type: watch.ErrorMalformed, Message: "the server has listed another version"}
