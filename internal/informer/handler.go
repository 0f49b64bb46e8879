package informer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/watch"
)

// Handler calls a function for the events in its DeltaFIFO. The informer pushes
// each change into that queue, and the handler's own goroutine pops them one at
// a time, so a slow handler delays nobody else.
//
// Its methods are safe for concurrent use, also from within the function.
type Handler struct {
	informer *Informer
	handle   func(Event)
	options  HandlerOptions
	fifo     *delta.FIFO

	closing chan struct{} // closed by Close
	done    chan struct{} // closed after Close and the last call
	synced  chan struct{} // see Synced

	delivered atomic.Uint64 // counts the calls of handle

	mu     sync.Mutex
	closed bool
	panics uint64

	// calling is set from beginCall until endCall. If Close finds it set, it
	// leaves the closing of done to endCall.
	calling bool
}

// Event is a change of one object. A handler may keep Old and New; they keep
// their bytes in memory.
type Event struct {
	// Type is watch.EventAdded, EventModified or EventDeleted.
	Type watch.EventType
	Key  watch.Key

	// Old is the state in this handler's previous event of the object. It is nil
	// for Added. For Deleted it is the last known state, or nil if the handler
	// never got one.
	Old *wire.Object

	// New is the newest state. It is nil for Deleted, and equals Old for a resync.
	New *wire.Object

	// Cause says why the handler gets the event.
	Cause watch.Cause

	// FinalStateUnknown is set on a Deleted that comes from a list, where the
	// object was missing. Old may then be out of date.
	FinalStateUnknown bool

	// Merged is the number of further changes in this event: see
	// HandlerOptions.MaxPending.
	Merged int

	// Received is when the informer stored the change, or began the resync or the
	// handler.
	Received time.Time
}

// Object returns New, or Old for Deleted.
func (e *Event) Object() *wire.Object {
	if e.New != nil {
		return e.New
	}
	return e.Old
}

// HandlerOptions configures one handler. The zero value is ready to use.
type HandlerOptions struct {
	// Name identifies the handler in Status.
	Name string

	// MaxPending bounds the number of events that wait behind an earlier event of
	// the same key. 0 means 65,536, and a negative value allows none. The states
	// between these events may take 64 MiB, including their decoded views. The
	// first change of each key counts toward neither bound, so a relist of any
	// size fits. delta.Unbounded lifts both bounds.
	//
	// Below the bounds, the handler gets every event. At a bound, a change is
	// merged into the last waiting event of its key, so the handler misses the
	// state between them. If a creation and a deletion are merged, it misses the
	// object completely.
	MaxPending int

	// OnMissedChanges is called in the handler's goroutine when readers of the
	// Store may have seen states that the handler has missed: after a merge, when
	// a list has skipped more states of Informer.Assume than could be kept, and
	// when an optional kind comes or goes. It may be nil, and must not panic.
	OnMissedChanges func()

	// Resync is the interval at which the handler gets all objects again, as
	// Modified events with CauseResync. It causes no requests. 0 means never.
	Resync time.Duration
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
	return fmt.Sprintf("informer: handler %q panicked at %s %s: %v",
		e.Handler, e.Event.Type, e.Event.Key, e.Value)
}

// defaultMaxPending is the default of HandlerOptions.MaxPending.
const defaultMaxPending = 1 << 16

// errClosed is returned by WaitSync and Flush after Close.
var errClosed = errors.New("informer: the handler is closed")

// Handle registers a handler, before or during Run. The handler gets an Added
// event for each existing object, then every change, one at a time. Handle
// returns ErrStopped after Run has returned. It panics if handle is nil.
func (i *Informer) Handle(handle func(Event), o HandlerOptions) (*Handler, error) {
	if handle == nil {
		panic("informer: a handler is missing")
	}
	h := &Handler{
		informer: i,
		handle:   handle,
		options:  o,
		fifo:     delta.New(cmp.Or(o.MaxPending, defaultMaxPending)),
		closing:  make(chan struct{}),
		done:     make(chan struct{}),
		synced:   make(chan struct{}),
	}

	i.mu.Lock()
	defer i.mu.Unlock()

	if i.state == stopped {
		return nil, ErrStopped
	}

	// No change is stored while mu is held, so the handler gets each one exactly
	// once: either among the existing objects or as a later event. Before Run,
	// objects can only come from Overwrite, which causes no events.
	i.handlers = append(i.handlers, h)
	if i.state == started {
		h.pushExisting()
	}

	// If the informer syncs later, markSyncedIfDue adds this mark.
	if chans.IsClosed(i.synced) {
		h.fifo.Mark(h.synced)
	}

	if i.state == started {
		i.startHandler(h)
	}
	return h, nil
}

// pushExisting queues an Added event for each stored object. The caller holds
// Informer.mu.
func (h *Handler) pushExisting() {
	now := time.Now()
	for _, object := range h.informer.store.allStored() {
		h.fifo.Push(delta.Change{
			Key:      object.Key(),
			New:      object,
			Cause:    watch.CauseInitial,
			Received: now,
		})
	}
}

// run calls the handler for the events in its FIFO, until ctx ends or the
// handler is closed. If the handler ends the goroutine by runtime.Goexit, as
// t.FailNow does, run starts another one.
func (h *Handler) run(ctx context.Context) {
	returned := false
	defer func() {
		if !returned {
			h.informer.running.Go(func() { h.run(ctx) })
		}
	}()

	for {
		event, err := h.fifo.Pop(ctx)
		if err != nil {
			returned = true
			return
		}

		switch event.Type {
		case watch.EventAdded, watch.EventModified, watch.EventDeleted:
			h.callHandler(ctx, event)
		case delta.Mark:
			h.handleMark(event)
		}
	}
}

// ErrGoexit is the PanicError.Value of a handler that called runtime.Goexit.
var ErrGoexit = errors.New("runtime.Goexit was called")

// callHandler calls the handler once, unless it is closed or ctx has ended. It
// reports a panic.
func (h *Handler) callHandler(ctx context.Context, change delta.Event) {
	if ctx.Err() != nil || !h.beginCall() {
		return
	}
	defer h.endCall()

	event := Event{
		Type:              change.Type,
		Key:               change.Key,
		Old:               change.Old,
		New:               change.New,
		Cause:             change.Cause,
		FinalStateUnknown: change.FinalStateUnknown,
		Merged:            change.Merged,
		Received:          change.Received,
	}

	// recover returns nil during runtime.Goexit, so assume that outcome until the
	// handler has returned or panicked.
	value := any(ErrGoexit)
	defer func() {
		if v := recover(); v != nil {
			value = v
		}
		if value != nil {
			h.reportPanic(event, value)
		}
	}()

	h.delivered.Add(1)
	h.handle(event)
	value = nil
}

// handleMark reports missed changes, and tells a caller of Flush or Synced that
// the handler has come this far.
func (h *Handler) handleMark(mark delta.Event) {
	mustReport := mark.Overflow && h.options.OnMissedChanges != nil
	if mustReport && h.beginCall() {
		h.options.OnMissedChanges()
		h.endCall()
	}

	if mark.Reached != nil {
		close(mark.Reached)
	}
}

// beginCall records that a call is starting. It returns false if the handler is
// closed, and the call must then be skipped.
func (h *Handler) beginCall() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calling = !h.closed
	return h.calling
}

// endCall records that a call has returned, and completes a Close that came in
// during the call.
func (h *Handler) endCall() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calling = false
	if h.closed {
		close(h.done)
	}
}

// reportPanic counts a panic and passes it to Options.OnPanic. It must run in a
// deferred function, so that the stack still shows where the panic began.
func (h *Handler) reportPanic(event Event, value any) {
	p := &PanicError{Handler: h.options.Name, Event: event, Value: value, Stack: debug.Stack()}
	h.mu.Lock()
	h.panics++
	h.mu.Unlock()

	if h.informer.options.OnPanic != nil {
		h.informer.options.OnPanic(p)
	}
}

// Close removes the handler and drops its waiting events. It does not wait for
// a running call: see Done. It may be called more than once.
func (h *Handler) Close() {
	h.informer.removeHandler(h)

	h.mu.Lock()
	defer h.mu.Unlock()

	if h.closed {
		return
	}
	h.closed = true
	close(h.closing)
	if !h.calling {
		close(h.done)
	}
}

// Done is closed after Close, when the last call of the handler has returned.
// Do not wait for it in the handler.
func (h *Handler) Done() <-chan struct{} { return h.done }

// removeHandler stops passing changes to h, and closes its FIFO.
func (i *Informer) removeHandler(h *Handler) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.handlers = slices.DeleteFunc(i.handlers, func(other *Handler) bool { return other == h })
	h.fifo.Close()
}

// Synced is closed when the handler has handled all objects that existed when
// it was registered, or when the Store was synced if that was later.
func (h *Handler) Synced() <-chan struct{} { return h.synced }

// WaitSync waits until Synced. If ctx ends first, the error says what is
// missing. It returns ErrStopped if the informer stopped, and another error if
// the handler was closed.
func (h *Handler) WaitSync(ctx context.Context) error {
	var err error
	select {
	case <-h.synced:
		return nil
	case <-h.closing:
		err = errClosed
	case <-h.informer.ended:
		err = ErrStopped
	case <-ctx.Done():
		err = h.notSyncedError(ctx)
	}

	// select picks at random among the ready cases, but being synced should win.
	if chans.IsClosed(h.synced) {
		return nil
	}
	return err
}

// Flush waits until the handler has handled all changes that are in the Store.
// It returns the cause of ctx, ErrStopped, or another error if the handler is
// closed. Do not call it in the handler.
func (h *Handler) Flush(ctx context.Context) error {
	reached := make(chan struct{})

	// A change is stored and queued under mu, so holding it puts the mark behind
	// every change that a reader can have seen.
	h.informer.mu.Lock()
	h.fifo.Mark(reached)
	h.informer.mu.Unlock()
	h.fifo.Wake()

	select {
	case <-reached:
		return nil
	case <-h.closing:
		return errClosed
	case <-h.informer.ended:
		return ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// notSyncedError returns the reason why a handler is not synced when ctx ends.
// It does not block, because ctx has ended already.
func (h *Handler) notSyncedError(ctx context.Context) error {
	if err := h.informer.WaitSync(ctx); err != nil {
		return err
	}
	return fmt.Errorf("informer: handler %q is still handling initial events, %d wait: %w",
		h.options.Name, h.fifo.Len(), context.Cause(ctx))
}

// Status returns the current state.
func (h *Handler) Status() HandlerStatus {
	synced := chans.IsClosed(h.synced)
	pending := h.fifo.Len()

	h.mu.Lock()
	defer h.mu.Unlock()
	return HandlerStatus{
		Name:      h.options.Name,
		Synced:    synced,
		Pending:   pending,
		Delivered: h.delivered.Load(),
		Panics:    h.panics,
	}
}
