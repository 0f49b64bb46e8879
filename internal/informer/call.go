package informer

import (
	"context"
	"errors"
	"runtime/debug"

	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/watch"
)

// run calls the handler for the events in its queue, until ctx ends or the handler is closed. If
// the handler ends the goroutine by runtime.Goexit, as t.FailNow does, run starts another one.
func (h *Handler) run(ctx context.Context) {
	returned := false
	defer func() {
		if !returned {
			h.informer.running.Go(func() { h.run(ctx) })
		}
	}()
	for {
		event, err := h.fifo.Pop(ctx)
		switch {
		case err != nil:
			returned = true
			return
		case event.Type == "": // a mark
			if event.Overflow && h.options.OnMissedChanges != nil && h.beginCall() {
				h.options.OnMissedChanges()
				h.endCall()
			}
			if event.Reached != nil {
				close(event.Reached)
			}
		default:
			h.callHandler(ctx, event)
		}
	}
}

// ErrGoexit is the PanicError.Value of a handler that called runtime.Goexit.
var ErrGoexit = errors.New("runtime.Goexit was called")

// callHandler calls the handler once, unless it is closed or ctx has ended. It reports a panic.
func (h *Handler) callHandler(ctx context.Context, change delta.Event) {
	if ctx.Err() != nil || !h.beginCall() {
		return
	}
	defer h.endCall()
	event := Event{
		Type: change.Type, Key: change.Key, Old: (*watch.Object)(change.Old), New: (*watch.Object)(change.New),
		Cause: change.Cause, FinalStateUnknown: change.FinalStateUnknown, Merged: change.Merged, Received: change.Received,
	}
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

// beginCall starts a call unless the handler is closed.
func (h *Handler) beginCall() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calling = !h.closed.Load()
	return h.calling
}

// endCall ends a call.
func (h *Handler) endCall() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calling = false
	if h.closed.Load() {
		close(h.done)
	}
}

// reportPanic counts and reports a panic.
func (h *Handler) reportPanic(event Event, value any) {
	p := &PanicError{Handler: h.options.Name, Event: event, Value: value, Stack: debug.Stack()}
	h.mu.Lock()
	h.panics++
	h.mu.Unlock()
	if h.informer.options.OnPanic != nil {
		h.informer.options.OnPanic(p)
	}
}
