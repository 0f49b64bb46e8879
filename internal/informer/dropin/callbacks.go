package dropin

import (
	"sync/atomic"
	"time"
)

// callbacks runs the transform and the index functions one at a time. client-go never calls one of them concurrently.
type callbacks struct {
	// turn has a value during a call. A mutex would stop the clock of testing/synctest while a callback sleeps.
	turn chan struct{}
	// began is the start of the running call, or nil.
	began atomic.Pointer[time.Time]
}

// blockedAfter is the time after which a callback counts as blocked. It may wait for a lock that a reader holds.
const blockedAfter = 100 * time.Millisecond

func (c *callbacks) begin() {
	c.turn <- struct{}{}
	c.began.Store(new(time.Now()))
}

func (c *callbacks) end() {
	c.began.Store(nil)
	<-c.turn
}

func (c *callbacks) isBlocked() bool {
	began := c.began.Load()
	return began != nil && time.Since(*began) >= blockedAfter
}
