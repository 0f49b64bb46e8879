package dropin

import (
	"sync/atomic"
	"time"
)

// callbacks runs the transform and the index functions one at a time. client-go never calls one of them concurrently.
type callbacks struct {
	// turn is the lock. A mutex would stop the clock of testing/synctest while a callback sleeps.
	turn chan struct{}
	// began is the start of the running call, or nil.
	began atomic.Pointer[time.Time]
}

// blockedAfter is the time after which a callback counts as blocked. It may wait for a lock that a reader holds.
const blockedAfter = 100 * time.Millisecond

func (c *callbacks) lock()   { c.turn <- struct{}{} }
func (c *callbacks) unlock() { <-c.turn }

// call calls a function of the user. The caller holds the lock.
func call[R any](c *callbacks, f func(any) (R, error), value any) (R, error) {
	c.began.Store(new(time.Now()))
	defer c.began.Store(nil)
	return f(value)
}

func (c *callbacks) isBlocked() bool {
	began := c.began.Load()
	return began != nil && time.Since(*began) >= blockedAfter
}
