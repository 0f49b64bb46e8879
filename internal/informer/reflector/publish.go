package reflector

import (
	"context"
	"fmt"
	"time"

	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// Status returns the current state.
func (r *Reflector) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()

	status := r.status
	status.ResourceVersion = r.resume.String()
	status.Stale = r.IsStale()
	return status
}

// Synced is closed when the sink has held one complete state.
func (r *Reflector) Synced() <-chan struct{} { return r.synced }

// WaitSync waits until the sink has held one complete state. If ctx ends first,
// the error has its cause and the newest failure. It is ErrStopped if Run ends
// first.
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
	phase := l.m.phase
	var retry time.Time
	switch {
	case l.waiting:
		phase = PhaseWaiting
		retry = time.Now().Add(l.pausing)
	case l.m.wasMissing && isKindMissing(l.reason):
		// A missing kind stays in this phase during its retries too.
		phase = PhaseWaiting
	}

	l.r.updateStatus(func(s *Status) {
		s.Phase = phase
		s.Retry = retry
		s.Reason = l.reason
		l.r.resume = l.m.resume
		s.ResourceVersion = l.m.resume.String()
		s.Synced = l.m.synced
		s.Failures = l.m.failures
		s.LastEvent = l.last
		s.Counts = l.counts
	})
}

// updateStatus changes the status. It calls OnStatus if the phase, the reason
// or Synced is new.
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

// repeatsMissingKind reports whether a failure says nothing new about a missing
// kind, so that the earlier one remains the reason.
func repeatsMissingKind(earlier, err *watch.Error) bool {
	if !isKindMissing(earlier) || !isKindMissing(err) {
		return false
	}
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

	r.status.Phase = PhaseWaiting
	r.status.Since = time.Now()
}

// publishCounts publishes the numbers that every event changes.
func (l *loop) publishCounts() {
	r := l.r
	r.mu.Lock()
	defer r.mu.Unlock()

	r.resume = l.m.resume
	r.status.Failures = l.m.failures
	r.status.LastEvent = l.last
	r.status.Counts = l.counts
}

// clearFailure clears the reason. While a list is due, its cause remains the
// reason.
func (l *loop) clearFailure() {
	if !l.m.relistPending() {
		l.reason = nil
		l.relistReason = nil
	} else if l.relistReason != nil {
		l.reason = l.relistReason
	}
}

// recordInput counts the input, and reports a failure before the machine reacts.
func (l *loop) recordInput(in input, now time.Time) {
	switch {
	case in.kind == unreadable:
		l.counts.BadObjects++
		l.relistReason = in.err
		l.reason = in.err
		if l.r.options.OnBadObject != nil {
			l.r.sink.Flush()
			l.r.options.OnBadObject(in.err)
		}
	case in.kind == timedOut && l.m.phase == PhaseWatching && l.m.listDue(now):
		// The watch was ended to make way for a list, which is no failure.
	case in.kind == timedOut:
		l.counts.Timeouts++
		if !l.m.isTimeoutExpected(now) {
			l.reportFailure(errSilent)
		}
	case in.kind == failed:
		l.reportRequestFailure(in.err, now)
	case in.kind != received:
		// The remaining cases are about events.
	case in.event.Type == protocol.EventError:
		l.reportRequestFailure(in.event.Err, now)
	case in.event.Type == protocol.EventBookmark:
		l.last = now
		l.counts.Bookmarks++
	default:
		l.last = now
		l.counts.Events++
	}
}

// reportRequestFailure reports the failure of a request, unless another one
// takes its place.
func (l *loop) reportRequestFailure(err *watch.Error, now time.Time) {
	if !l.m.hasFallbackRequest(err, now) {
		l.reportFailure(err)
	}
}

// reportFailure counts a failure towards staleness, and publishes it as
// Status.Reason.
func (l *loop) reportFailure(err *watch.Error) {
	l.r.sink.Flush()
	l.faulted = true
	l.noteFailure(err)
	if !repeatsMissingKind(l.reason, err) {
		l.reason = err
	}
	l.publishState()
}

// synced reports whether Synced has been published. The machine's own flag is
// set a little earlier.
func (l *loop) synced() bool {
	select {
	case <-l.r.synced:
		return true
	default:
		return false
	}
}

// publishStep updates the status after a step. quiet says that the step has
// changed only counters, and madeProgress is the result of machine.isProgress.
func (l *loop) publishStep(quiet, madeProgress bool) {
	switch {
	case quiet:
		l.publishCounts()
	case l.failure != nil && l.m.phase == PhaseWatching:
		// The watch could not be opened. The next step handles that failure, and
		// publishes the state together with its reason.
	default:
		if madeProgress && !l.faulted && l.m.phase == PhaseWatching {
			l.clearFailure()
		}
		l.publishState()
	}
}
