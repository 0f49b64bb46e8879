package controller

import (
	"github.com/gocampus/hark/internal/controller/expiring"
	"github.com/gocampus/hark/internal/telemetry"
)

// loops finds the cause of a hot loop for Options.OnLoop. The queue detects the
// loop but knows no causes, and the observers' notes exist only if there is an
// observer.
type loops struct {
	// causes has the keys that are one reconcile short of a hot loop, with their
	// newest own change.
	causes expiring.Map[Key, telemetry.Cause]
	// slowed has the keys whose last reconcile was slowed down.
	slowed ongoing[Key, struct{}]
}

// followLoop calls Options.OnLoop for the first reconcile of a hot loop. One
// reconcile earlier it makes noteCause record the key's own changes, so that the
// report has a cause.
func (c *Controller) followLoop(r *Reconcile) {
	if r.Loop.Rest > 0 {
		c.loops.slowed.note(r.Key, struct{}{})
	} else {
		c.loops.slowed.end(r.Key)
	}

	burst := c.options.Queue.Pace.Burst
	switch {
	case r.Loop.Runs == 0:
		// The key is not looping.
	case r.Loop.Runs == burst:
		// The empty entry asks noteCause to fill it in.
		c.loops.causes.Set(r.Key, telemetry.Cause{})
	case r.Loop.Runs == burst+1:
		cause, _ := c.loops.causes.Get(r.Key)
		c.loops.causes.Delete(r.Key)
		c.options.OnLoop(r.Key, r.Loop, cause)
	}
}

// noteCause keeps an own change of a key that is about to be in a hot loop.
func (l *loops) noteCause(k Key, cause telemetry.Cause) {
	if _, isExpected := l.causes.Get(k); isExpected && cause.IsChange() {
		l.causes.Set(k, cause)
	}
}
