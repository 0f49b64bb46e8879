package reflector

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/watch"
)

// A check asks for the server's version, to find out whether the server was
// restored from a backup: see check.go. If it fails, the watch must not wait
// for it. This file repeats such a check in a goroutine beside the watch.

const (
	// checkValidity is how long a check may be repeated before a higher version
	// no longer rules out a restore, because new writes raise the version again.
	checkValidity = 10 * time.Second
	// slowCheckValidity is the same for a check that succeeds at its first
	// repetition. Lists may then be slow, and one would hold the watch up.
	slowCheckValidity = 30 * time.Second
	// maxCheckPause limits the pause between two tries of a check.
	maxCheckPause = 10 * time.Minute
)

// repeatFailedCheck starts a goroutine for a check that has failed, if there is
// one. It is called when the server has answered a watch, so that an outage
// does not get the retries of both.
func (l *loop) repeatFailedCheck(ctx context.Context) {
	failure := l.machine.takeFailedCheck()

	// A quiet watch is no failure, and neither is a slow check. But if the server
	// says nothing to either, the headers of a new watch may be a proxy's.
	if failure == errSilent && l.machine.checksSilence {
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

// checkUntilAnswered repeats a check that has failed with err. It causes a list
// if the server may have gone back behind the known version.
func (r *Reflector) checkUntilAnswered(ctx context.Context, known wire.Version, err error) {
	tuning := settingsOf(r.options)
	began := time.Now()

	var version wire.Version
	validity := slowCheckValidity
	for failures := 1; err != nil; failures++ {
		pause := pauseBeforeCheck(tuning.backoff(failures), time.Since(began), err)
		if sleep.For(ctx, pause) != nil {
			return
		}

		version, err = r.fetchVersion(ctx, tuning.idle)
		if failures > 1 {
			validity = checkValidity
		}
	}

	// An answer that comes late proves nothing: see checkValidity.
	if version.Older(known) || time.Since(began) > validity {
		// The error says nothing: the list cancels ctx as soon as it begins, because
		// it makes this check needless.
		_ = r.Refresh(ctx)
	}
}

// pauseBeforeCheck returns the pause after a check that failed with err. It
// grows beyond the usual backoff, because a Role may forbid lists for good.
func pauseBeforeCheck(backoff, failingFor time.Duration, err error) time.Duration {
	pause := max(backoff, min(failingFor/4, maxCheckPause))
	if failure, ok := errors.AsType[*watch.Error](err); ok {
		pause = max(pause, capRetryAfter(failure.RetryAfter))
	}
	return pause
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

	// The version is known only at the end of the list.
	for {
		_, err := list.Next()
		if err == io.EOF {
			version, _ := list.Meta()
			return wire.ParseVersion(version), nil
		}

		failure, ok := errors.AsType[*watch.Error](err)
		isBadObject := ok && failure.Type == watch.ErrorBadObject
		if err != nil && !isBadObject {
			return wire.Version{}, err
		}
	}
}
