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

// This file contains all the process-wide state that Check touches: the
// resolver of package net, the error handlers of client-go, and the garbage
// collector.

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
	// currentTrial is the run of a scenario that gets the errors and panics of
	// utilruntime. checker.play sets it before each run. It is nil outside of
	// Check.
	currentTrial atomic.Pointer[trial]
)

// takeOverHandlers directs the errors and panics that client-go and
// controller-runtime report to the running trial, and keeps these panics from
// ending the program, until restore is called. It blocks while another call of
// Check holds the handlers.
func takeOverHandlers() (restore func()) {
	checking.Lock()
	installHandlers()
	reallyCrash := utilruntime.ReallyCrash
	utilruntime.ReallyCrash = false

	return func() {
		utilruntime.ReallyCrash = reallyCrash
		currentTrial.Store(nil)
		checking.Unlock()
	}
}

// installHandlers wraps utilruntime's handlers of errors and panics. It does so
// only once, because goroutines of other tests may read the variables.
//
// While currentTrial is set, the original handlers are not called. One of them
// limits the rate of errors by comparing the time with that of the program's
// start. The clock of a synctest bubble begins in the year 2000, so that
// handler would sleep for years.
var installHandlers = sync.OnceFunc(func() {
	onError, onPanic := utilruntime.ErrorHandlers, utilruntime.PanicHandlers

	handleError := func(ctx context.Context, err error, message string, keysAndValues ...any) {
		if r := currentTrial.Load(); r != nil {
			r.recordError(err, message)
			return
		}
		for _, handle := range onError {
			handle(ctx, err, message, keysAndValues...)
		}
	}
	utilruntime.ErrorHandlers = []utilruntime.ErrorHandler{handleError}

	handlePanic := func(ctx context.Context, value any) {
		if r := currentTrial.Load(); r != nil {
			r.recordPanic(value, string(debug.Stack()))
			return
		}
		for _, handle := range onPanic {
			handle(ctx, value)
		}
	}
	utilruntime.PanicHandlers = []func(context.Context, any){handlePanic}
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
