package election

import (
	"context"

	"github.com/gocampus/hark/internal/election/membership"
)

// Lead is like Run, and calls work each time this process gets the Lease of a
// shard. The public replicas.Elector.Lead states the contract.
//
// Lead joins the Elector as a member that is always ready. A member has to
// watch two signals: Term.Ending for a planned hand-over of the Lease, and its
// context for the loss of the Lease. Lead merges both with ctx, so that work
// has only one context to watch.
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

		// work may start goroutines and return, so its context must outlive it.
		work(workCtx, t.Shard)
		<-workCtx.Done()
	})
	// Leave waits for the calls of work, so none of them outlives Lead.
	defer m.Leave()

	m.SetReady(nil)
	return e.Run(ctx)
}
