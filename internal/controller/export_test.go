package controller

import (
	"context"

	"github.com/gocampus/hark/internal/election/membership"
)

// Lead is the function that the controller passes to Elector.Join. It lets a
// test play the part of the Elector.
func (c *Controller) Lead(ctx context.Context, lease *membership.Term) { c.lead(ctx, lease) }
