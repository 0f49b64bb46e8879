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
func (r *Registration) run(ctx context.Context) {
	returned := false
	defer func() {
		if !returned {
			r.informer.running.Go(func() { r.run(ctx) })
		}
	}()
	for {
		event, err := r.queue.Pop(ctx)
		switch {
		case err != nil:
			returned = true
			return
		case event.Type == "": // a mark
			if event.Overflow && r.options.OnMissedChanges != nil && r.beginCall() {
				r.options.OnMissedChanges()
				r.endCall()
			}
			if event.Reached != nil {
				close(event.Reached)
			}
		default:
			r.callHandler(ctx, event)
		}
	}
}

// ErrGoexit is the PanicError.Value of a handler that called runtime.Goexit.
var ErrGoexit = errors.New("runtime.Goexit was called")

// callHandler calls the handler once, unless it is closed or ctx has ended. It reports a panic.
func (r *Registration) callHandler(ctx context.Context, change delta.Event) {
	if ctx.Err() != nil || !r.beginCall() {
		return
	}
	defer r.endCall()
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
			r.reportPanic(event, value)
		}
	}()
	r.delivered.Add(1)
	r.handle(event)
	value = nil
}

// beginCall starts a call unless the handler is closed.
func (r *Registration) beginCall() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calling = !r.closed.Load()
	return r.calling
}

// endCall ends a call.
func (r *Registration) endCall() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calling = false
	if r.closed.Load() {
		close(r.done)
	}
}

// reportPanic counts and reports a panic.
func (r *Registration) reportPanic(event Event, value any) {
	p := &PanicError{Handler: r.options.Name, Event: event, Value: value, Stack: debug.Stack()}
	r.mu.Lock()
	r.panics++
	r.mu.Unlock()
	if r.informer.options.OnPanic != nil {
		r.informer.options.OnPanic(p)
	}
}
