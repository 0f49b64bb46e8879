package untyped

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/gocampus/hark/internal/protocol"
	"github.com/gocampus/hark/internal/reflector"
	"github.com/gocampus/hark/internal/untyped/internal/store"
	"github.com/gocampus/hark/internal/wire"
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
	// Indexes of the store, by name.
	Indexes map[string]IndexFunc
	// OnPanic is called for each panic of a handler, in its goroutine. The handler gets the
	// next event all the same. See also HandlerStatus.
	OnPanic func(*PanicError)
}

// Informer keeps a Store up to date and calls handlers. It is safe for concurrent use.
type Informer struct {
	options   Options
	store     Store
	reflector *reflector.Reflector
	sink      *storeSink

	// writing is shared by all that change the store. AddIndex holds it alone. It is taken before mu.
	writing sync.RWMutex

	// mu is held while a change is stored and passed to the handlers. So a new handler gets
	// each change exactly once: with the store's objects, or as an event.
	mu       sync.Mutex
	handlers []*Registration // copied before a removal, so that it can be read without mu
	state    lifeCycle
	ended    chan struct{}   // closed when state becomes stopped
	run      context.Context // of Run, while it runs
	running  sync.WaitGroup  // handler goroutines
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
	i := &Informer{options: o, ended: make(chan struct{})}
	s, writer := store.New(storeOptions(o))
	i.store.store = s
	i.sink = &storeSink{informer: i, writer: writer}
	if o.Optional {
		o.Reflector.OnUnavailable = i.sink.suspend
	}
	i.reflector = reflector.New(source, i.sink, o.Reflector)
	return i
}

// Store returns the local copy of the objects.
func (i *Informer) Store() *Store { return &i.store }

// Unavailable returns why the Store does not follow an optional kind, or nil. The Store then keeps its objects,
// because that is no deletion. Readers must not use it.
func (i *Informer) Unavailable() *watch.Error { return i.sink.unavailable.Load() }

// Observe adds a state that the server has sent, such as the response to a write, to the Store. So reads see it
// before the watch delivers it. Observe ignores a state that is not newer than the Store, and returns false.
// Handlers get the change from the watch.
func (i *Informer) Observe(object *watch.Object) bool {
	i.writing.RLock()
	defer i.writing.RUnlock()
	return i.sink.writer.Observe((*wire.Object)(object))
}

// ObserveAbsence is like Observe for a key that has no object in the selection at a resourceVersion.
func (i *Informer) ObserveAbsence(k watch.Key, version uint64) bool {
	i.writing.RLock()
	defer i.writing.RUnlock()
	return i.sink.writer.ObserveAbsence(k, version)
}

// ObserveRemoval hides an object that the server has removed from the readers of the Store. last is any state of it.
func (i *Informer) ObserveRemoval(last *watch.Object) {
	i.sink.writer.ObserveRemoval((*wire.Object)(last))
}

// AddIndex adds an index to the Store, before or during Run. Changes wait until the existing objects are
// indexed. It returns an error if the name is taken.
func (i *Informer) AddIndex(name string, values IndexFunc) error {
	i.writing.Lock()
	defer i.writing.Unlock()
	return i.sink.writer.AddIndex(name, values.indexWireObject)
}

// RemoveIndex removes an index from the Store. It ignores an unknown name.
func (i *Informer) RemoveIndex(name string) {
	i.writing.Lock()
	defer i.writing.Unlock()
	i.sink.writer.RemoveIndex(name)
}

// Run lists and watches until ctx ends. It returns nil after the last call of a handler has returned. A
// second call returns an error, which is ErrStopped after the end of the first.
func (i *Informer) Run(ctx context.Context) error {
	if err := i.start(ctx); err != nil {
		return err
	}
	_ = i.reflector.Run(ctx) // it returns only the cause of ctx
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
	i.state, i.run = stopped, nil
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

// Synced is closed when the Store has all objects. For handlers see Registration.Synced.
func (i *Informer) Synced() <-chan struct{} { return i.reflector.Synced() }

// WaitSync waits until Synced. If ctx ends first, the error has the reason, such as a missing
// permission. It returns ErrStopped if the informer stops first.
func (i *Informer) WaitSync(ctx context.Context) error {
	return waitError(i.reflector.WaitSync(ctx))
}

// Refresh waits until the Store is at least as new as the server was at the call. It takes a
// consistent list, which it retries. Concurrent calls share lists. The error wraps the cause of
// ctx, or is ErrStopped.
func (i *Informer) Refresh(ctx context.Context) error { return waitError(i.reflector.Refresh(ctx)) }

func waitError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, reflector.ErrStopped):
		return ErrStopped
	}
	return fmt.Errorf("informer: %w", err)
}

// Status returns the current state.
func (i *Informer) Status() watch.InformerStatus {
	i.mu.Lock()
	handlers := append([]*Registration(nil), i.handlers...)
	i.mu.Unlock()
	stored := i.store.store.Stats()
	s := watch.InformerStatus{
		Reflector: i.reflector.Status(), Objects: stored.Objects, Bytes: stored.Bytes, Observed: stored.Observed,
		IndexFailures: stored.IndexFailures, LastIndexError: stored.LastIndexError,
	}
	for _, r := range handlers {
		s.Handlers = append(s.Handlers, r.Status())
	}
	return s
}
