package controller

import (
	"time"

	"github.com/gocampus/hark/observe"
)

// LoopOptions define a hot loop: a key that is reconciled more than Runs times within Window, each time
// because of the reconcile before. With Runs 0 none is detected.
type LoopOptions struct {
	Runs   int
	Window time.Duration
	// FieldManager is the name under which the controller writes. Named says that it certainly
	// does. Otherwise its first write shows it.
	FieldManager string
	Named        bool
	// Throttle delays the controller's own changes in a hot loop. They also wake no parked key, and
	// shorten no pause. Without managedFields, a change during a reconcile may be its own.
	Throttle bool
}

const (
	// ownWriteWindow is how long after a reconcile its own changes may arrive.
	ownWriteWindow = time.Second
	// The delay in a hot loop doubles up to a limit, which is lower if the author is not certain.
	firstLoopDelay     = time.Second
	certainLoopDelay   = time.Minute
	uncertainLoopDelay = 8 * time.Second
)

// loopDetector has the reconciles of a key that have caused each other.
type loopDetector struct {
	starts []time.Time   // of the last ones, until the loop is hot
	hot    *observe.Loop // or nil; it is replaced, not modified
	delay  time.Duration // of the controller's own changes
}

// changeAuthor says who made a change.
type changeAuthor uint8

const (
	unknown changeAuthor = iota
	foreign
	own
)

// IsOwn reports whether managedFields show that the controller made a change.
func (c *Controller) IsOwn(cause *observe.Cause) bool { return c.authorOf(cause) == own }

func (c *Controller) authorOf(cause *observe.Cause) changeAuthor {
	if !cause.IsChange() {
		return foreign
	}
	writers, certain := cause.Writers()
	ours := 0
	for _, w := range writers {
		if w.Manager == c.options.Loops.FieldManager {
			ours++
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case ours > 0 && ours == len(writers):
		c.managerConfirmed = true
		return own
	case len(writers) == 0, !c.managerConfirmed, ours > 0 && !certain:
		return unknown
	}
	return foreign
}

// primaryChangeAuthor returns the author of a change of a primary object. It returns foreign without
// decoding if the author makes no difference.
func (c *Controller) primaryChangeAuthor(cause *observe.Cause) changeAuthor {
	if !c.options.Loops.Throttle || cause.Old == nil {
		return foreign
	}
	c.mu.Lock()
	n := c.entries[Key{cause.Kind.String(), cause.Key}]
	c.mu.Unlock()
	if n == nil {
		return foreign
	}
	return c.authorOf(cause)
}

// mayHaveCaused reports whether a change came during the last reconcile, or shortly after it.
func (n *keyEntry) mayHaveCaused(cause *observe.Cause) bool {
	at := cause.Received
	return cause.IsChange() && !n.started.IsZero() && !at.Before(n.started) && (n.ended.IsZero() || at.Before(n.ended.Add(ownWriteWindow)))
}

// detectLoop checks at the start of a reconcile whether only the one before has caused it.
func (c *Controller) detectLoop(r *Reconcile) {
	o := c.options.Loops
	if o.Runs == 0 {
		return
	}
	c.mu.Lock()
	before := *r.entry
	c.mu.Unlock()
	fresh, caused, certain := false, true, true
	for i := 0; i < len(r.Causes) && caused; i++ {
		cause := &r.Causes[i]
		if cause.Tried || cause.Reason == observe.ReasonRequeue {
			continue
		}
		by, inTime := unknown, before.mayHaveCaused(cause)
		if o.Throttle || inTime && (len(before.loop.starts) > 1 || before.loop.hot != nil) { // few keys get so far
			by = c.authorOf(cause)
		}
		fresh, caused, certain = true, by == own || by == unknown && inTime, certain && by == own
	}
	if !fresh || caused && certain && o.Throttle && r.Tries > 1 {
		return // a failure or RequeueAfter has caused it
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &r.entry.loop
	if !caused {
		*l = loopDetector{}
	} else if l.recordSelfTriggered(o, r.Started, certain) {
		r.Loop = l.hot
	}
}

// recordSelfTriggered counts a reconcile that the one before has caused. It reports whether the loop has become hot,
// or has got a longer delay.
func (l *loopDetector) recordSelfTriggered(o LoopOptions, now time.Time, certain bool) bool {
	next := observe.Loop{Certain: certain}
	if l.hot != nil {
		next.Runs, next.Since = l.hot.Runs+1, l.hot.Since
	} else {
		l.starts = append(l.starts[max(0, len(l.starts)-o.Runs):], now)
		if len(l.starts) <= o.Runs || now.Sub(l.starts[0]) > o.Window || !certain && !o.Throttle {
			return false
		}
		next.Runs, next.Since = len(l.starts), l.starts[0]
	}
	if o.Throttle {
		limit := uncertainLoopDelay
		if certain {
			limit = certainLoopDelay
		}
		next.Delay = max(firstLoopDelay, l.delay, min(2*l.delay, limit))
	}
	news := l.hot == nil || next.Delay > l.delay
	*l = loopDetector{hot: &next, delay: next.Delay}
	return news
}
