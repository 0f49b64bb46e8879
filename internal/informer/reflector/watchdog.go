package reflector

import (
	"context"
	"errors"
	"sync"
	"time"
)

// watchdog cancels a list or watch that delivers nothing before its deadline,
// for example because its connection has died unnoticed. Unlike the deadline of
// a context, this one can move. A watchdog can also report the delay instead,
// and let the request go on: see reportAt.
//
// Every event postpones the deadline, so that must be cheap, and does not reset
// the timer. Instead, a timer that fires too early is started again.
type watchdog struct {
	cancel context.CancelCauseFunc

	// mu guards the fields below, which the timer uses from its own goroutine.
	mu       sync.Mutex
	deadline time.Time
	fires    time.Time // when the timer fires; zero if it does not run
	timer    *time.Timer
	expired  bool // the deadline has canceled the request
	stopped  bool // stop was called
	// report is called at the deadline instead of cancel, unless it is nil.
	report func(*watchdog)
}

// errTimeout is the cause when a request is canceled at its deadline.
var errTimeout = errors.New("reflector: nothing came before the deadline")

// startWatchdog returns a context for one request, and its watchdog.
func startWatchdog(ctx context.Context, deadline time.Time) (context.Context, *watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	d := &watchdog{cancel: cancel, deadline: deadline, fires: deadline}

	// The timer may fire at once, and its function reads d.timer.
	d.mu.Lock()
	defer d.mu.Unlock()
	d.timer = time.AfterFunc(time.Until(deadline), d.fire)
	return ctx, d
}

// cancelAt moves the deadline, at which the request is canceled.
func (d *watchdog) cancelAt(deadline time.Time) { d.setDeadline(deadline, nil) }

// reportAt is like cancelAt, but calls report and lets the request go on.
func (d *watchdog) reportAt(deadline time.Time, report func(*watchdog)) {
	d.setDeadline(deadline, report)
}

// setDeadline sets the deadline and what happens at it. It resets the timer
// only if that is not running, or would fire too late.
func (d *watchdog) setDeadline(deadline time.Time, report func(*watchdog)) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.deadline = deadline
	d.report = report
	if d.fires.IsZero() || deadline.Before(d.fires) {
		d.fires = deadline
		d.timer.Reset(time.Until(deadline))
	}
}

// fire is the function of the timer. It calls report without holding mu,
// because report may call isOverdue.
func (d *watchdog) fire() {
	if report := d.handleTimer(); report != nil {
		report(d)
	}
}

// handleTimer starts the timer again if the deadline has moved. If the deadline
// has passed, it either cancels the request, or returns d.report for the caller
// to call. In all other cases it returns nil.
func (d *watchdog) handleTimer() (report func(*watchdog)) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if left := time.Until(d.deadline); left > 0 {
		d.fires = d.deadline
		d.timer.Reset(left)
		return nil
	}

	d.fires = time.Time{}
	if d.report == nil {
		d.expired = true
		d.cancel(errTimeout)
	}
	return d.report
}

// isOverdue reports whether the request is still running after its deadline.
func (d *watchdog) isOverdue() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.stopped && !time.Now().Before(d.deadline)
}

// hasExpired reports whether the watchdog has canceled the request.
func (d *watchdog) hasExpired() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.expired
}

// stop stops the timer, and cancels the request's context with cause. A report
// that the timer has already begun may still run, and must check isOverdue.
func (d *watchdog) stop(cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopped = true
	d.timer.Stop()

	// The runtime may keep a stopped timer until its time has come, and report
	// would keep the whole informer in memory.
	d.report = nil
	d.cancel(cause)
}
