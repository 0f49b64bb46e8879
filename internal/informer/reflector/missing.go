package reflector

import (
	"context"

	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/watch"
)

// Awaiter is an optional interface of a Source. Without it the reflector asks for a missing
// kind after growing pauses.
type Awaiter interface {
	// Await waits until the server may have the kind. It returns nil then, the cause of ctx,
	// or another error if the source cannot wait for the kind.
	Await(context.Context) error
}

// waitForKind waits for a missing kind until Await returns, at most for l.parking. After a false
// alarm it waits longer before it calls Await again: a definition may be established shortly
// before the server has the kind.
func (l *loop) waitForKind(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, l.parking)
	defer cancel()
	if l.falseAlarms > 0 {
		_ = sleep.For(ctx, l.m.tuning.backoff(l.falseAlarms))
	}
	awaiter, ok := l.r.source.(Awaiter)
	if ok && awaiter.Await(ctx) == nil {
		l.falseAlarms++ // until the kind is listed
		return
	}
	l.falseAlarms = 0
	<-ctx.Done()
}

// isWaitingForKind reports whether the reflector waits for a missing kind.
func (l *loop) isWaitingForKind() bool { return l.parking > 0 && isKindMissing(l.reason) }

func isKindMissing(err *watch.Error) bool { return err != nil && err.Type == watch.ErrorNotFound }
