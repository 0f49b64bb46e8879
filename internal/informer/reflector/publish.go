package reflector

import (
	"context"
	"fmt"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/support/chans"
)

// This file maintains the Status of a Reflector. The loop, which is the
// goroutine of Run, keeps its counters and its newest failure in fields of its
// own. After each step it publishes them by copying them to the Reflector,
// where other goroutines can read them.

// Status returns the current state.
func (r *Reflector) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()

	status := r.status
	status.ResourceVersion = r.resume.String()
	status.Stale = r.IsStale()
	return status
}

// Synced returns a channel that is closed when Status.Synced is set.
func (r *Reflector) Synced() <-chan struct{} { return r.synced }

// WaitSync waits until Status.Synced is set: a list is complete, or has found
// an optional kind unavailable. If ctx ends first, the error wraps its cause
// and the newest failure, if there is one. If Run ends first, the error is
// ErrStopped.
func (r *Reflector) WaitSync(ctx context.Context) error {
	select {
	case <-r.synced:
		return nil
	case <-r.stopped:
	case <-ctx.Done():
	}

	// Several channels may have been ready at once. Success takes precedence.
	status := r.Status()
	switch {
	case status.Synced:
		return nil
	case ctx.Err() == nil:
		return ErrStopped
	}

	if status.Reason != nil {
		return fmt.Errorf("not synced (%w): %s: %w", context.Cause(ctx), status.Phase, status.Reason)
	}
	return fmt.Errorf("not synced (%w): %s", context.Cause(ctx), status.Phase)
}

// publishState copies the state of the loop to Reflector.Status.
func (l *loop) publishState() {
	phase := l.machine.phase
	var retry time.Time
	switch {
	case l.isPausing:
		phase = PhaseWaiting
		retry = time.Now().Add(l.pauseLength)
	case l.machine.wasMissing && isKindMissing(l.reason):
		// A missing kind stays in this phase during its retries too.
		phase = PhaseWaiting
	}

	l.reflector.updateStatus(func(s *Status) {
		s.Phase = phase
		s.Retry = retry
		s.Reason = l.reason
		s.ResourceVersion = l.machine.resume.String()
		s.Synced = l.machine.synced
		s.Failures = l.machine.failures
		s.LastEvent = l.lastReceivedAt
		s.Counts = l.counts
		l.reflector.resume = l.machine.resume // guarded by the same lock
	})
}

// updateStatus calls change with the status, under r.mu. It then derives Since
// and Failing, and closes r.synced at the first sync. It calls OnStatus if the
// phase, the reason or Synced is new.
func (r *Reflector) updateStatus(change func(*Status)) {
	r.mu.Lock()
	before := r.status
	change(&r.status)

	if r.status.Phase != before.Phase {
		r.status.Since = time.Now()
	}
	switch {
	case r.status.Reason == nil:
		r.status.Failing = time.Time{}
	case before.Reason == nil:
		r.status.Failing = time.Now()
	}

	after := r.status
	if after.Synced && !before.Synced {
		close(r.synced)
	}
	r.mu.Unlock()

	// OnStatus is the caller's code, so it runs without the lock.
	hasChanged := after.Phase != before.Phase ||
		after.Reason != before.Reason ||
		after.Synced != before.Synced
	if hasChanged && r.options.OnStatus != nil {
		r.options.OnStatus(after)
	}
}

// repeatsMissingKind reports whether err only repeats an earlier failure, which
// has said that the kind is missing. earlier then remains the Status.Reason.
// Reasons are compared by pointer, so OnStatus would otherwise be called for
// each retry. earlier may be nil.
func repeatsMissingKind(earlier, err *watcherr.Error) bool {
	if !isKindMissing(earlier) || !isKindMissing(err) {
		return false
	}
	// err is news if it explains more, or if discovery has changed its answer.
	addsCause := earlier.Err == nil && err.Err != nil
	return !addsCause && isKindGone(earlier) == isKindGone(err)
}

// markStarted leaves PhaseIdle. It panics if Run has been called before.
func (r *Reflector) markStarted() {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.status.Phase != PhaseIdle {
		panic("reflector: Run called twice")
	}

	// The first step publishes the real phase. Until then, this one only makes a
	// second Run panic.
	r.status.Phase = PhaseWaiting
	r.status.Since = time.Now()
}

// publishCounts publishes the numbers that every event changes.
func (l *loop) publishCounts() {
	r := l.reflector
	r.mu.Lock()
	defer r.mu.Unlock()

	r.resume = l.machine.resume
	r.status.LastEvent = l.lastReceivedAt
	r.status.Counts = l.counts

	// A stalled list counts as a failure, even while changes keep arriving.
	if r.status.Reason != ErrListStalled {
		r.status.Failures = l.machine.failures
	}
}

// clearFailure forgets the newest failure after a request has worked. While a
// relist is planned, the sink may still lack a change, so the cause of that
// relist becomes the reason again. If none was recorded, the reason stays.
func (l *loop) clearFailure() {
	if !l.machine.relistPending() {
		l.reason = nil
		l.relistReason = nil
	} else if l.relistReason != nil {
		l.reason = l.relistReason
	}
}

// recordInput counts the input, and reports it if it is a failure. It must be
// called before the machine's step, because whether something is a failure
// depends on the request that has delivered it.
func (l *loop) recordInput(in input, now time.Time) {
	switch in.kind {
	case received:
		l.recordEvent(in.event, now)
	case unreadable:
		l.recordBadObject(in.err)
	case timedOut:
		l.recordTimeout(now)
	case failed:
		l.reportRequestFailure(in.err, now)
	}
}

// recordEvent counts an event or bookmark of a watch, or reports an ERROR
// event.
func (l *loop) recordEvent(e *protocol.Event, now time.Time) {
	switch e.Type {
	case protocol.EventError:
		l.reportRequestFailure(e.Err, now)
	case protocol.EventBookmark:
		l.lastReceivedAt = now
		l.counts.Bookmarks++
	default:
		l.lastReceivedAt = now
		l.counts.Events++
	}
}

// recordBadObject counts an unreadable item or event, makes it the reason, and
// passes it to OnBadObject. The request still works, so unlike reportFailure it
// does not count towards staleness.
func (l *loop) recordBadObject(err *watcherr.Error) {
	l.counts.BadObjects++
	l.relistReason = err
	l.reason = err

	if l.reflector.options.OnBadObject != nil {
		l.reflector.sink.Flush()
		l.reflector.options.OnBadObject(err)
	}
}

// recordTimeout counts a request that has passed its deadline, and reports a
// failure unless that was to be expected.
func (l *loop) recordTimeout(now time.Time) {
	// A watch that was ended to make way for a list did not fail.
	if l.machine.phase == PhaseWatching && l.machine.listDue(now) {
		return
	}

	l.counts.Timeouts++
	if !l.machine.isTimeoutExpected(now) {
		l.reportFailure(errSilent)
	}
}

// reportRequestFailure reports the failure of a request, unless another one
// takes its place.
func (l *loop) reportRequestFailure(err *watcherr.Error, now time.Time) {
	if !l.machine.hasFallbackRequest(err, now) {
		l.reportFailure(err)
	}
}

// reportFailure publishes err as Status.Reason, and lets it count towards
// Status.Stale (see stale.go). It flushes the sink first, so that handlers do
// not wait for OnStatus to get the changes that came before the failure.
func (l *loop) reportFailure(err *watcherr.Error) {
	l.reflector.sink.Flush()
	l.hasReportedFailure = true
	l.noteFailure(err)
	if !repeatsMissingKind(l.reason, err) {
		l.reason = err
	}
	l.publishState()
}

// hasPublishedSync reports whether Status.Synced is set. machine.synced is set
// earlier, before the loop has committed the first list to the sink.
func (l *loop) hasPublishedSync() bool { return chans.IsClosed(l.reflector.synced) }

// publishStep updates the status after a step that may have changed more than
// the counters. madeProgress is the result of machine.isProgress.
func (l *loop) publishStep(madeProgress bool) {
	// If a watch could not be opened, the next step handles that failure, and
	// publishes the state together with its reason.
	isWatching := l.machine.phase == PhaseWatching
	if isWatching && l.openErr != nil {
		return
	}

	hasSucceeded := madeProgress && !l.hasReportedFailure
	if isWatching && hasSucceeded {
		l.clearFailure()
	}
	l.publishState()
}
