package reflector

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/sleep"
)

// A check asks for the server's version, to find out whether the server was
// restored from a backup: see check.go. If a check fails, the watch must not
// wait for its retries, because the watch may well work. So this file repeats
// the check in a goroutine beside the watch. The check after a long outage is made
// in the same way: see planCheckAfterLongOutage.

const (
	// checkValidity is the time within which a repeated check must succeed. A
	// restore lowers the server's version, but new writes raise it again. So a
	// later answer no longer rules out a restore, and a list follows.
	checkValidity = 10 * time.Second
	// slowCheckValidity replaces checkValidity if the first repetition succeeds.
	// The server is then probably just slow to answer lists. It gets more time,
	// because a slow list would interrupt the watch for long.
	slowCheckValidity = 30 * time.Second
	// maxCheckPause limits how far the pause between two tries of a check grows.
	maxCheckPause = 10 * time.Minute
)

// repeatFailedCheck starts a goroutine that repeats the last check, if that has
// failed and no such goroutine is running. If the check has timed out after
// silent watches, it also reports a failure.
//
// It is called only when the server has answered a watch. During an outage, the
// server thus gets the retries of the watch, and no new series of checks.
func (l *loop) repeatFailedCheck(ctx context.Context) {
	failure := l.machine.takeFailedCheck()

	// A quiet watch alone is no failure, and neither is a slow check. But if both
	// stay unanswered, the server is probably unreachable, and the headers of
	// this new watch may have come from a proxy.
	if failure == errSilent && l.machine.isCheckAfterSilence {
		l.isServerSilent = true
		l.reportFailure(errSilent)
	}

	isRepeating := l.checkEnded != nil && !chans.IsClosed(l.checkEnded)
	if failure == nil || isRepeating {
		return
	}

	// The check outlasts this watch, which a proxy may cut at any time.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan struct{})
	l.cancelCheck = cancel
	l.checkEnded = ended

	known := l.machine.resume
	go func() {
		defer close(ended)
		defer cancel()
		l.reflector.checkUntilAnswered(ctx, known, failure)
	}()
}

// stopRepeatingCheck ends the goroutine of repeatFailedCheck, and waits for it.
func (l *loop) stopRepeatingCheck() {
	if l.checkEnded != nil {
		l.cancelCheck()
		<-l.checkEnded
	}
}

// checkUntilAnswered repeats a check that has failed with err, until it
// succeeds or ctx ends. known is the version that the reflector had reached. If
// the server is behind that version, or the answer comes too late to rule that
// out, checkUntilAnswered causes a list.
func (r *Reflector) checkUntilAnswered(ctx context.Context, known wire.Version, err error) {
	times := settingsOf(r.options)
	began := time.Now()

	var version wire.Version
	validity := slowCheckValidity
	for failures := 1; err != nil; failures++ {
		delay := pauseBeforeCheck(times.backoff(failures), time.Since(began), err)
		if sleep.For(ctx, delay) != nil {
			return
		}

		version, err = r.fetchVersion(ctx, times.idle)
		if failures > 1 {
			validity = checkValidity
		}
	}

	// An answer that comes late proves nothing: see checkValidity. But with
	// LikeClientGo the rate limiter may be the cause, and only a restore that is
	// certain is worth a list.
	isTooLate := time.Since(began) > validity && !r.options.LikeClientGo
	if version.Older(known) || isTooLate {
		// The error can be ignored. Refresh is even expected to fail, because the
		// loop cancels ctx as soon as the list begins: see loop.beginList.
		_ = r.Refresh(ctx)
	}
}

// pauseBeforeCheck returns the pause after a check that failed with err. The
// pause grows beyond the usual backoff, to a quarter of the time for which
// checks have been failing, because a Role may forbid lists for good.
func pauseBeforeCheck(backoff, failingFor time.Duration, err error) time.Duration {
	delay := max(backoff, min(failingFor/4, maxCheckPause))
	if failure, ok := errors.AsType[*watcherr.Error](err); ok {
		delay = max(delay, capRetryAfter(failure.RetryAfter))
	}
	return delay
}

// fetchVersion asks for the server's version, and waits no longer than limit.
func (r *Reflector) fetchVersion(ctx context.Context, limit time.Duration) (wire.Version, error) {
	ctx, guard := startWatchdog(ctx, time.Now().Add(limit))
	defer guard.stop(errRequestEnded)

	list, err := r.source.List(ctx, protocol.ListOptions{Limit: 1, VersionOnly: true})
	if err != nil {
		return wire.Version{}, err
	}
	if list == nil {
		return wire.Version{}, errNoStream
	}
	defer list.Close()

	// The version is known only at the end of the list. The item is not needed,
	// so it may be unreadable.
	for {
		_, err := list.Next()
		if err == io.EOF {
			version, _ := list.Meta()
			return wire.ParseVersion(version), nil
		}

		failure, ok := errors.AsType[*watcherr.Error](err)
		isBadObject := ok && failure.Type == watcherr.BadObject
		if err != nil && !isBadObject {
			return wire.Version{}, err
		}
	}
}
