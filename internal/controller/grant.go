package controller

import (
	"context"
	"errors"

	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
)

// A grant is the Lease of a shard (a subset of the keys) for as long as this
// process holds it without a gap. The Elector calls lead with each Lease, and
// lead passes it as a grant to the shard's goroutine, which runs a Term under it.
//
// Without Options.Replicas there is one grant, which is never lost.
type grant struct {
	// lease is the Elector's handle for the Lease, or nil without
	// Options.Replicas.
	lease *membership.Term
	// ctx ends when the Lease is lost, or when giveUp is called.
	ctx context.Context
	// done is closed by runTerm when it no longer waits for any reconcile under
	// the grant. That lets lead return.
	done chan struct{}
	// giveUp ends the right to work as if the Lease were lost. It is nil without
	// a lease.
	giveUp context.CancelCauseFunc
}

// valid returns true if reconciles may still run under the grant. It makes the
// Elector read the clock, so it notices an expired Lease even if no timer has
// fired yet. In that case the call itself ends ctx.
func (g *grant) valid() bool {
	if g.lease == nil {
		return true
	}
	return g.lease.Valid() && g.ctx.Err() == nil
}

// beginWork tells the Elector that this process works, so that the loss of its last
// Lease ends it. It returns false if the grant has ended, or is being handed over.
func (g *grant) beginWork() bool {
	return g.ctx.Err() == nil && (g.lease == nil || g.lease.BeginWork())
}

// whyEnded returns why a grant is no longer valid: election.ErrHandedOver if
// this process has given it up, and otherwise election.ErrLeaseLost.
func (g *grant) whyEnded() error {
	if cause := context.Cause(g.ctx); errors.Is(cause, election.ErrHandedOver) {
		return cause
	}
	return election.ErrLeaseLost
}

// ending returns a channel that is closed when the Elector wants to release the
// Lease. Without a Lease it returns nil, which blocks for ever.
func (g *grant) ending() <-chan struct{} {
	if g.lease == nil {
		return nil
	}
	return g.lease.Ending()
}
