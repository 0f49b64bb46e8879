package election

import (
	"context"

	"github.com/gocampus/hark/internal/election/membership"
)

// Lead is like Run, and calls work in a new goroutine each time this process
// gets the Lease of a shard. Without Options.Shards, the shard is 0. Use it like
// client-go's OnStartedLeading, for work other than a controller that only the
// leader may do.
//
// The context of work ends with ctx, when the shard moves to another process, or
// with the cause ErrLeaseLost. work must then return quickly. After a loss,
// another process may start when LeaseDuration minus RenewDeadline has passed.
// Otherwise the Lease is renewed until work has returned. If work returns early,
// the process keeps the Lease.
//
// The process tries to acquire the Leases at once, so call Lead when the caches
// of work are synced. Lead returns after ctx has ended and all calls of work
// have returned. The error is that of Run.
func (e *Elector) Lead(ctx context.Context, work func(ctx context.Context, shard int)) error {
	m := e.Join(func(termCtx context.Context, t *membership.Term) {
		workCtx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)

		// End the work at a hand-over, or when the Lease is lost.
		go func() {
			select {
			case <-t.Ending():
				cancel(nil)
			case <-termCtx.Done():
				cancel(context.Cause(termCtx))
			case <-workCtx.Done():
			}
		}()

		work(workCtx, t.Shard)
	})
	defer m.Leave()

	m.SetReady(nil)
	return e.Run(ctx)
}
