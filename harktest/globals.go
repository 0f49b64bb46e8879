package harktest

import (
	"context"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
)

// prepareResolver makes package net create its channels outside of a synctest
// bubble. It creates them at the first lookup of a host. If that happened within
// a run, they would belong to its bubble, and a lookup in the next run would end
// the test program.
var prepareResolver = sync.OnceFunc(func() {
	// Only the side effect matters.
	_, _ = net.DefaultResolver.LookupHost(context.Background(), "localhost")
})

var (
	// checking is held during a call of Check.
	checking sync.Mutex
	// running is the run that gets the panics of utilruntime, or nil outside of
	// Check.
	running atomic.Pointer[trial]
)

// takeOverHandlers directs the panics that client-go and controller-runtime
// recover from to the running trial, until restore is called.
func takeOverHandlers() (restore func()) {
	checking.Lock()
	installHandlers()
	reallyCrash := utilruntime.ReallyCrash
	utilruntime.ReallyCrash = false

	return func() {
		utilruntime.ReallyCrash = reallyCrash
		running.Store(nil)
		checking.Unlock()
	}
}

// installHandlers wraps utilruntime's handlers of errors and panics. It does so
// only once, because goroutines of other tests may read the variables.
//
// The original handlers are not called during a run. One of them compares the
// time with that of the program's start, and so would sleep for years in a
// bubble.
var installHandlers = sync.OnceFunc(func() {
	onError, onPanic := utilruntime.ErrorHandlers, utilruntime.PanicHandlers

	handleError := func(ctx context.Context, err error, message string, keysAndValues ...any) {
		if r := running.Load(); r != nil {
			r.noteError(err, message)
			return
		}
		for _, handle := range onError {
			handle(ctx, err, message, keysAndValues...)
		}
	}
	utilruntime.ErrorHandlers = []utilruntime.ErrorHandler{handleError}

	utilruntime.PanicHandlers = []func(context.Context, any){func(ctx context.Context, value any) {
		if r := running.Load(); r != nil {
			r.notePanic(value, string(debug.Stack()))
			return
		}
		for _, handle := range onPanic {
			handle(ctx, value)
		}
	}}
})

// collectLessOften lets the heap grow fivefold between collections until restore
// is called, unless GOGC is set. Runs make much garbage and keep little, so the
// default costs a sixth of the CPU.
func collectLessOften() (restore func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	previous := debug.SetGCPercent(400)
	return func() { debug.SetGCPercent(previous) }
}
