package controller

import (
	"sync"

	"github.com/gocampus/hark/observe"
)

// loops finds the cause of a hot loop for Options.OnLoop, also without an observer. The queue detects the loop.
type loops struct {
	mu sync.Mutex
	// causes has the keys that are one reconcile short of a hot loop, with the newest cause of the next one.
	causes map[Key]observe.Cause
}

// followLoop reports a reconcile that is the first of a hot loop, and prepares for that.
func (c *Controller) followLoop(r *Reconcile) {
	burst := c.options.Queue.Pace.Burst
	cause := c.loops.take(r.Key)
	switch {
	case r.Loop.Runs == 0:
	case r.Loop.Runs == burst:
		c.loops.expect(r.Key)
	case r.Loop.Runs == burst+1:
		c.options.OnLoop(r.Key, r.Loop, cause)
	}
}

// maxExpected bounds loops.causes. A key stays there if it is never reconciled again.
const maxExpected = 10_000

// expect adds a key. At the bound it drops an arbitrary other one.
func (l *loops) expect(k Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.causes == nil {
		l.causes = map[Key]observe.Cause{}
	}
	if len(l.causes) >= maxExpected {
		for other := range l.causes {
			delete(l.causes, other)
			break
		}
	}
	l.causes[k] = observe.Cause{}
}

// noteCause keeps the cause of an expected key. A change says more than any other cause.
func (l *loops) noteCause(k Key, cause observe.Cause) {
	l.mu.Lock()
	defer l.mu.Unlock()
	earlier, expected := l.causes[k]
	saysMore := cause.IsChange() || earlier.Reason == ""
	if expected && saysMore {
		l.causes[k] = cause
	}
}

// take forgets a key, and returns its cause. Without one, the key has asked for the reconcile itself.
func (l *loops) take(k Key) observe.Cause {
	l.mu.Lock()
	defer l.mu.Unlock()
	cause := l.causes[k]
	delete(l.causes, k)
	if cause.Reason == "" {
		cause.Reason = observe.ReasonRequeue
	}
	return cause
}
