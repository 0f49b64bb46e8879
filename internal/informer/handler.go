package informer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/watch"
)

// HandlerOptions of one handler. The zero value is ready to use.
type HandlerOptions struct {
	// Name for Status.
	Name string
	// MaxPending bounds the events that wait behind an earlier one of the same key. 0 means
	// 65,536, and a negative value none. The states between them may take 64 MiB, with their
	// decoded views. One change of each key counts for neither bound, so a relist of any size fits.
	// Below these bounds the handler gets every event. At a bound, a change is merged into the last
	// waiting event of its key: the handler misses the state between them. It misses an object
	// completely if its creation and its deletion are merged. delta.Unbounded lifts both bounds.
	MaxPending int
	// OnMissedChanges is called in the handler's goroutine when readers of the Store may have seen
	// states that the handler has missed: after a merge, when a list has replaced an object from
	// Informer.Assume, and when an optional kind comes or goes. It may be nil, and must not panic.
	OnMissedChanges func()
	// Resync is the interval at which the handler gets all objects again, as Modified events
	// with CauseResync. It causes no requests. 0 means never.
	Resync time.Duration
}

// Registration is a registered handler. Its methods are safe for concurrent use, also from within
// the handler.
type Registration struct {
	informer *Informer
	handle   func(Event)
	options  HandlerOptions
	queue    *delta.Queue
	closing  chan struct{} // closed by Close
	done     chan struct{} // closed after Close and the last call
	synced   chan struct{}

	delivered atomic.Uint64
	closed    atomic.Bool // set under mu

	mu      sync.Mutex
	calling bool // a call runs
	panics  uint64
}

// PanicError is a panic of a handler.
type PanicError struct {
	Handler string
	Event   Event
	Value   any
	Stack   []byte
}

// Error implements error.
func (e *PanicError) Error() string {
	return fmt.Sprintf("informer: handler %q panicked at %s %s: %v", e.Handler, e.Event.Type, e.Event.Key, e.Value)
}

const defaultMaxPending = 1 << 16

var errClosed = errors.New("informer: the handler is closed")

// Handle registers a handler, before or during Run. The handler gets an Added event for each
// existing object, then every change, one at a time. Handle returns ErrStopped after Run has
// returned. It panics if handle is nil.
func (i *Informer) Handle(handle func(Event), o HandlerOptions) (*Registration, error) {
	if handle == nil {
		panic("informer: a handler is missing")
	}
	r := &Registration{
		informer: i, handle: handle, options: o,
		closing: make(chan struct{}), done: make(chan struct{}), synced: make(chan struct{}),
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.state == stopped {
		return nil, ErrStopped
	}
	i.handlers = append(i.handlers, r)
	objects, synced := i.store.allStored(), chans.IsClosed(i.synced)
	r.queue = delta.New(cmp.Or(o.MaxPending, defaultMaxPending))
	if i.state == notStarted { // they are from Overwrite
		objects = nil
	}
	now := time.Now()
	for _, object := range objects {
		r.queue.Push(delta.Change{Key: object.Key(), New: object, Cause: watch.CauseInitial, Received: now})
	}
	if synced {
		r.queue.Mark(r.synced)
	}
	if i.state == started {
		i.startHandler(r)
	}
	return r, nil
}

// Close removes the handler and drops its waiting events. It does not wait for a running call: see
// Done. It may be called more than once.
func (r *Registration) Close() {
	r.informer.removeHandler(r)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed.Swap(true) {
		return
	}
	close(r.closing)
	if !r.calling {
		close(r.done)
	}
}

// Done is closed after Close, when the last call of the handler has returned. Do not wait for it in
// the handler.
func (r *Registration) Done() <-chan struct{} { return r.done }

// removeHandler removes a handler.
func (i *Informer) removeHandler(r *Registration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.handlers = slices.DeleteFunc(slices.Clone(i.handlers), func(other *Registration) bool { return other == r })
	r.queue.Close()
}

// Synced is closed when the handler has handled all objects that existed when it was registered, or
// when the Store was synced if that was later.
func (r *Registration) Synced() <-chan struct{} { return r.synced }

// WaitSync waits until Synced. If ctx ends first, the error says what is missing. It returns
// ErrStopped if the informer stopped, and another error if the handler was closed.
func (r *Registration) WaitSync(ctx context.Context) error {
	var err error
	select {
	case <-r.synced:
		return nil
	case <-r.closing:
		err = errClosed
	case <-r.informer.ended:
		err = ErrStopped
	case <-ctx.Done():
		err = r.notSyncedError(ctx)
	}
	if r.Status().Synced { // at the same time
		return nil
	}
	return err
}

// Flush waits until the handler has handled all changes that are in the Store. It returns the cause
// of ctx, ErrStopped, or another error if the handler is closed. Do not call it in the handler.
func (r *Registration) Flush(ctx context.Context) error {
	reached := make(chan struct{})
	r.informer.mu.Lock() // a change is stored and queued in one step
	r.queue.Mark(reached)
	r.informer.mu.Unlock()
	r.queue.Wake()
	select {
	case <-reached:
		return nil
	case <-r.closing:
		return errClosed
	case <-r.informer.ended:
		return ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// notSyncedError returns the reason why a handler is not synced when ctx ends.
func (r *Registration) notSyncedError(ctx context.Context) error {
	if err := r.informer.WaitSync(ctx); err != nil {
		return err
	}
	return fmt.Errorf("informer: handler %q is still handling initial events, %d wait: %w", r.options.Name, r.pendingEvents(), context.Cause(ctx))
}

// pendingEvents returns the number of waiting events.
func (r *Registration) pendingEvents() int {
	return r.queue.Len()
}

// Status returns the current state.
func (r *Registration) Status() watch.HandlerStatus {
	synced := false
	select {
	case <-r.synced:
		synced = true
	default:
	}
	pending := r.pendingEvents()
	r.mu.Lock()
	defer r.mu.Unlock()
	return watch.HandlerStatus{Name: r.options.Name, Synced: synced, Pending: pending, Delivered: r.delivered.Load(), Panics: r.panics}
}
