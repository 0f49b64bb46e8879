package election

import (
	"context"

	"github.com/gocampus/hark/internal/election/membership"
)

// Lead is like Run, and calls work each time this process gets the Lease of a
// shard. It joins the Elector as a member that is always ready, and merges the
// ways in which leadership can end into the one context of work. The public
// replicas.Elector.Lead states the contract.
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
