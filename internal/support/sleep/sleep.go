// Package sleep provides a time.Sleep that a context can interrupt.
package sleep

import (
	"context"
	"time"
)

// For waits until d has passed, and returns nil. If ctx ends first, it returns
// context.Cause(ctx). A context that has already ended is reported even if d is
// not positive.
func For(ctx context.Context, d time.Duration) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if d <= 0 {
		return nil
	}

	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
