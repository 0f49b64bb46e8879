package informer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/gocampus/hark/internal/informer/protocol"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/restore"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/watch"
)

// ErrStopped is returned by an informer after Run has returned.
var ErrStopped = errors.New("informer: the informer is stopped")

// Options of an Informer. The zero value is ready to use.
type Options struct {
	// Reflector says how to list and watch.
	Reflector reflector.Options
	// Optional is that of kube.SourceOptions: see Informer.Unavailable.
	Optional bool
	// AllowStale is that of kube.SourceOptions: see Informer.CheckKnown.
	AllowStale bool
	// Restores is told when the server has gone back, and makes the informer list when another one reports that. It may be nil.
	Restores *restore.Notifier
	// Indexes of the store, by name.
	Indexes map[string]IndexFunc
	// OnPanic is called for each panic of a handler, in its goroutine. The handler gets the
	// next event all the same. See also HandlerStatus.
	OnPanic func(*PanicError)
}

// Informer keeps a Store up to date and calls handlers. It is safe for concurrent use.
type Informer struct {
	options Options
	store   Store
	// Exactly one of only and parts is set: parts if the informer has a scope.
	only   *watcher
	parts  *partSet
	synced chan struct{} // the result of Synced if the informer has a scope

	doubts doubts
	// readability is notified when a watch has listed, or is no longer stale.
	readability signals

	// writing is shared by all that change a store. AddIndex holds it alone. It is taken before mu.
	writing sync.RWMutex
	indexes map[string]IndexFunc // changes only while writing is held alone

	// mu is held while a change is stored and passed to the handlers. So a new handler gets
	// each change exactly once: with the store's objects, or as an event.
	mu       sync.Mutex
	handlers []*Registration // copied before a removal, so that it can be read without mu
	// handlersSynced is set when the handlers have got the first list.
	handlersSynced bool
	gathering      *gathering // nil unless a call of RefreshTogether waits for further ones
	state          lifeCycle
	ended          chan struct{}   // closed when state becomes stopped
	run            context.Context // of Run, while it runs
	running        sync.WaitGroup  // handler goroutines
}

type lifeCycle uint8

const (
	notStarted lifeCycle = iota
	started
	stopped
)

// New returns an informer for the objects of a source. kube.Client.Source returns one. The informer
// does nothing before Run.
func New(source protocol.Source, o Options) *Informer {
	i := newInformer(o)
	i.only = newWatcher(i, "")
	tuning := i.options.Reflector
	if o.Optional {
		tuning.OnUnavailable = i.only.sink.suspend
	}
	i.only.reflector = reflector.New(source, i.only.sink, tuning)
	return i
}

func newInformer(o Options) *Informer {
	i := &Informer{options: o, indexes: map[string]IndexFunc{}, synced: make(chan struct{}), ended: make(chan struct{})}
	i.store.informer = i
	maps.Copy(i.indexes, o.Indexes)
	i.options.Reflector.Consistent = !o.AllowStale
	i.options.Reflector.OnStale = func() {
		i.readability.notify()
		if o.Reflector.OnStale != nil {
			o.Reflector.OnStale()
		}
	}
	return i
}

// watchers returns all watchers.
func (i *Informer) watchers() []*watcher {
	if i.parts == nil {
		return []*watcher{i.only}
	}
	i.parts.mu.RLock()
	defer i.parts.mu.RUnlock()
	all := make([]*watcher, len(i.parts.watchers))
	for at, w := range i.parts.watchers {
		all[at] = w.watcher
	}
	return all
}

// watchersFor returns the watchers that get the events of a namespace. The shared one may store them later.
func (i *Informer) watchersFor(namespace string) []*watcher {
	s := i.parts
	if s == nil {
		return []*watcher{i.only}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	var found []*watcher
	if p := s.parts[s.partOf(namespace)]; p != nil && p.watcher != s.shared {
		found = append(found, p.watcher.watcher)
	}
	if s.shared != nil && !s.shared.isForbidden.Load() {
		found = append(found, s.shared.watcher)
	}
	return found
}

// CanAssume reports whether Assume can have an effect in a namespace.
func (i *Informer) CanAssume(namespace string) bool { return len(i.watchersFor(namespace)) > 0 }

// Store returns the local copy of the objects.
func (i *Informer) Store() *Store { return &i.store }

// Unavailable returns why the Store does not follow an optional kind in a namespace, or nil. "" stands for any
// namespace. The Store then keeps its objects, because that is no deletion. Readers must not use it.
func (i *Informer) Unavailable(namespace string) *watch.Error {
	s := i.parts
	if s == nil {
		return i.only.sink.unavailable.Load()
	}
	if !i.options.Optional {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if p := s.readablePart(namespace); p != nil {
		return p.watcher.sink.unavailable.Load()
	}
	for _, w := range s.watchers {
		if reason := w.sink.unavailable.Load(); reason != nil && namespace == "" {
			return reason
		}
	}
	return nil
}

// Availability says which answers the watches of an optional kind have got. Under a scope there may be several.
type Availability struct{ Listed, Missing, Refused bool }

// Availability returns the zero value unless the kind is optional.
func (i *Informer) Availability() (a Availability) {
	if !i.options.Optional {
		return a
	}
	for _, w := range i.watchers() {
		switch reason := w.sink.unavailable.Load(); {
		case reason == nil:
			a.Listed = true
		case reason.Type == watch.ErrorNotFound:
			a.Missing = true
		default:
			a.Refused = true
		}
	}
	return a
}

// Assume adds a state that the server has sent, such as the response to a write, to the Store. So reads see it
// before the watch delivers it. Assume ignores a state that is not newer than the Store, and returns false.
// Handlers get the change from the watch.
func (i *Informer) Assume(object *watch.Object) bool {
	return i.assume(object.Key(), func(w *store.Writer) bool { return w.Assume((*wire.Object)(object)) })
}

// AssumeAbsence is like Assume for a key that has no object in the selection at a resourceVersion.
func (i *Informer) AssumeAbsence(k watch.Key, version uint64) bool {
	return i.assume(k, func(w *store.Writer) bool { return w.AssumeAbsence(k, version) })
}

// AssumeRemoval hides an object that the server has removed from the readers of the Store. version is that of any of
// its states.
func (i *Informer) AssumeRemoval(k watch.Key, uid string, version uint64) {
	i.assume(k, func(w *store.Writer) bool {
		w.AssumeRemoval(k, uid, version)
		return true
	})
}

// assume changes the overlay of each watcher of a key. A full overlay is replaced by a list.
func (i *Informer) assume(k watch.Key, add func(*store.Writer) bool) (isNews bool) {
	i.writing.RLock()
	defer i.writing.RUnlock()
	for _, w := range i.watchersFor(k.Namespace) {
		if add(w.sink.writer) {
			isNews = true
		}
		if w.sink.writer.OverlayIsFull() {
			i.doubtAll(w, reasonBehind)
			w.sink.writer.DropOverlay()
			i.doubtAll(w, reasonBehind) // a list that has begun in between would lack what was dropped
		}
	}
	return isNews
}

// AddIndex adds an index to the Store, before or during Run. Changes wait until the existing objects are
// indexed. It returns an error if the name is taken.
func (i *Informer) AddIndex(name string, values IndexFunc) error {
	i.writing.Lock()
	defer i.writing.Unlock()
	if i.indexes[name] != nil {
		return fmt.Errorf("there is an index %q already", name)
	}
	for _, w := range i.watchers() {
		if err := w.sink.writer.AddIndex(name, values.indexWireObject); err != nil {
			return err
		}
	}
	i.indexes[name] = values
	return nil
}

// RemoveIndex removes an index from the Store. It ignores an unknown name.
func (i *Informer) RemoveIndex(name string) {
	i.writing.Lock()
	defer i.writing.Unlock()
	delete(i.indexes, name)
	for _, w := range i.watchers() {
		w.sink.writer.RemoveIndex(name)
	}
}

// Run lists and watches until ctx ends. It returns nil after the last call of a handler has returned. A
// second call returns an error, which is ErrStopped after the end of the first.
func (i *Informer) Run(ctx context.Context) error {
	if err := i.start(ctx); err != nil {
		return err
	}
	if i.options.Restores != nil {
		defer i.options.Restores.Listen(i.listAfterRestore)()
	}
	if i.parts == nil {
		_ = i.only.reflector.Run(ctx) // it returns only the cause of ctx
	} else {
		i.parts.run(ctx)
	}
	i.stop()
	i.running.Wait()
	return nil
}

// Stopped is closed when the Store no longer follows the server, because the context of Run has ended.
func (i *Informer) Stopped() <-chan struct{} { return i.ended }

func (i *Informer) start(ctx context.Context) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	switch i.state {
	case started:
		return errors.New("informer: Run was called twice")
	case stopped:
		return ErrStopped
	}
	i.state = started
	i.run = ctx
	for _, r := range i.handlers {
		i.startHandler(r)
	}
	return nil
}

func (i *Informer) stop() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.state = stopped
	i.run = nil
	close(i.ended)
}

// startHandler starts the goroutines of a handler. The caller holds mu.
func (i *Informer) startHandler(r *Registration) {
	ctx := i.run
	i.running.Go(func() { r.run(ctx) })
	if r.options.Resync > 0 {
		i.running.Go(func() { r.resyncLoop(ctx) })
	}
}

// isStopping reports whether the context of Run has ended.
func (i *Informer) isStopping() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.state == started {
		return i.run.Err() != nil
	}
	return i.state == stopped
}

// Synced is closed when the Store has all objects. For handlers see Registration.Synced.
func (i *Informer) Synced() <-chan struct{} {
	if i.parts == nil {
		return i.only.reflector.Synced()
	}
	return i.synced
}

// WaitSync waits until Synced. If ctx ends first, the error has the reason, such as a missing
// permission. It returns ErrStopped if the informer stops first.
func (i *Informer) WaitSync(ctx context.Context) error {
	if i.parts == nil {
		return waitError(i.only.reflector.WaitSync(ctx))
	}
	select {
	case <-i.synced:
	case <-i.ended:
	case <-ctx.Done():
	}
	status, _ := i.parts.status()
	switch {
	case status.Synced:
		return nil
	case ctx.Err() == nil:
		return ErrStopped
	case i.parts.wanted() == nil:
		return fmt.Errorf("informer: not synced (%w): the namespaces are not known yet", context.Cause(ctx))
	case status.Reason != nil:
		return fmt.Errorf("informer: not synced (%w): %s: %w", context.Cause(ctx), status.Phase, status.Reason)
	}
	return fmt.Errorf("informer: not synced (%w): %s", context.Cause(ctx), status.Phase)
}

func waitError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, reflector.ErrStopped):
		return ErrStopped
	}
	return fmt.Errorf("informer: %w", err)
}
