package controller

import (
	"context"

	"github.com/gocampus/hark/internal/election/membership"
)

// Lead lets a test play the part of the Elector: it runs a term, for which Run
// waits at its end. Call it before the context of Run ends.
func (c *Controller) Lead(ctx context.Context, lease membership.Term) {
	c.terms.Add(1)
	defer c.terms.Done()

	background, cancel := context.WithCancel(context.Background())
	go func() {
		<-c.stopping
		cancel()
	}()
	c.runTerm(ctx, background, lease)
}
