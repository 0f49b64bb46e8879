package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

// ErrUnfinished is wrapped by an *UnfinishedError.
var ErrUnfinished = errors.New("work is unfinished")

// UnfinishedError has the keys whose work was not done at the end of a term.
type UnfinishedError struct {
	// Left have work that a successor may not see, such as a deletion.
	Left []Key
	// Interrupted were being reconciled at the end of DrainTimeout.
	Interrupted []Key
}

// Error implements error. It names ten keys of each list.
func (e *UnfinishedError) Error() string {
	var parts []string
	for _, list := range []struct {
		what string
		keys []Key
	}{{"not reconciled", e.Left}, {"interrupted", e.Interrupted}} {
		if n := len(list.keys); n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s: %v", n, list.what, list.keys[:min(n, 10)]))
		}
	}
	return ErrUnfinished.Error() + ": " + strings.Join(parts, "; ")
}

// Unwrap returns ErrUnfinished.
func (e *UnfinishedError) Unwrap() error { return ErrUnfinished }

// needsHandOver reports whether an entry has work that a new process would not find. The caller holds mu.
func (c *Controller) needsHandOver(n *keyEntry) bool {
	return n.hasOurRemovals() || c.options.EdgeTriggered && c.member != nil &&
		(slices.ContainsFunc(n.causes, isUpdate) || n.running != nil && n.running.hasUpdate)
}

// isUpdate reports whether a cause is a change, also one from before a takeover.
func isUpdate(cause observe.Cause) bool {
	return cause.IsChange() || cause.Reason == observe.ReasonTakeover && cause.Old != nil
}

func (n *keyEntry) hasOurRemovals() bool {
	return slices.ContainsFunc(n.removals, func(gone *removal) bool { return gone.ours && gone.isPending() })
}

// Other keys wait during a hand-over. So it waits only for a few, short pauses after failures.
const (
	handOverTries = 8
	handOverPause = 2 * time.Second
)

// delaysHandOver reports whether handOver waits for a key. The caller holds mu.
func (c *Controller) delaysHandOver(t *term, k Key, n *keyEntry) bool {
	if n.running != nil && n.running.entered {
		return true
	}
	if failures := c.queue.NumRequeues(k); failures > 0 && (len(n.removals) == 0 || n.removals[0].tried) &&
		(t.overdue || failures >= handOverTries || c.options.Backoff.Delay(failures) > handOverPause) {
		return false
	}
	return c.needsHandOver(n) && !c.isParked(k, n) && (!t.overdue || n.hasOurRemovals())
}

// handOverLease calls handOver, and reports whether the successor may drop the updates that came more than
// ownWriteWindow before the release. A watch may be late, so only a list can show that.
func (c *Controller) handOverLease(ctx context.Context, s *shard, t *term) (complete bool) {
	nothingLeft := func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.unfinishedKeys(s)) == 0 && !t.unflushed
	}
	if !c.options.EdgeTriggered && !isClosed(c.stopped) {
		// A process asks for a shard right after its first list, so it may never have seen an object
		// whose deletion is still on its way here.
		_ = c.refreshBriefly(ctx) // a holder that cannot list must still give way
	}
	if c.handOver(ctx, t); !c.options.EdgeTriggered || !nothingLeft() {
		return false
	}
	began := time.Now()
	err := c.refreshBriefly(ctx)
	c.handOver(ctx, t)
	return err == nil && nothingLeft() && time.Since(began) < ownWriteWindow
}

func (c *Controller) refreshBriefly(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpGrace)
	defer cancel()
	return c.refreshStores(ctx)
}

// handOver reconciles the work that a successor cannot see, until ctx ends. It waits in rounds: first for
// the keys that have such work or run, then for those that have got it meanwhile. After DrainTimeout
// it waits for no retries, and begins one last round. If Run is ending, it returns after
// DrainTimeout instead.
func (c *Controller) handOver(ctx context.Context, t *term) {
	overdue := time.NewTimer(c.options.DrainTimeout)
	defer overdue.Stop()
	c.mu.Lock()
	t.phase = handingOver
	c.mu.Unlock()
	flushing, cancel := context.WithTimeout(ctx, c.options.DrainTimeout)
	defer cancel()
	err := c.flushHandlers(flushing, false)

	c.mu.Lock()
	defer c.mu.Unlock()
	t.unflushed = err != nil
	defer func() { t.phase, t.awaited = closed, nil }()
	for first, last := true, false; !last; first = false {
		t.awaited, last = map[Key]bool{}, t.overdue
		for k, n := range c.entries {
			if c.shardOf(k).term != t {
				continue
			}
			if first && n.running == nil && c.needsHandOver(n) { // its pause ends
				c.queue.Forget(k)
				c.queue.Add(k)
			}
			if c.delaysHandOver(t, k, n) && (first || c.options.EdgeTriggered || n.running == nil || !n.running.entered || len(n.removals) > 1) {
				t.awaited[k] = true
			}
		}
		last = last || len(t.awaited) == 0
		for len(t.awaited) > 0 {
			if !c.awaitHandOverProgress(ctx, t, overdue.C) {
				return
			}
		}
	}
}

// awaitHandOverProgress waits for a change of a hand-over, and returns false if that must end. The caller holds mu,
// which is released meanwhile.
func (c *Controller) awaitHandOverProgress(ctx context.Context, t *term, overdue <-chan time.Time) bool {
	c.mu.Unlock()
	late := false
	select {
	case <-t.progress:
	case <-overdue:
		late = true
	case <-c.expired:
	case <-ctx.Done():
	}
	c.mu.Lock()
	if late {
		t.overdue = true
		for k := range t.awaited {
			c.updateEntryState(k, c.entries[k])
		}
	}
	return ctx.Err() == nil && !isClosed(c.expired) && t.valid()
}

// closeTerm allows no further reconciles, and waits for the current ones.
func (c *Controller) closeTerm(t *term) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for t.phase = closed; t.running > 0; c.mu.Lock() {
		c.mu.Unlock()
		<-t.progress
	}
}

// endTerm makes this process a standby for a shard. It reports the work that a hand-over has left.
func (c *Controller) endTerm(s *shard, t *term) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(t.ended)
	if t.phase = closed; s.term != t {
		return // the next term has begun
	}
	left := c.unfinishedKeys(s)
	switch {
	case len(left) == 0:
	case isClosed(c.stopped):
		c.leftUndone = append(c.leftUndone, left...)
	case isClosed(t.lease.Ending()):
		for _, k := range left {
			c.recordAbandoned(Failure{Key: k, Error: "not reconciled before the hand-over"})
		}
		c.launch(func(context.Context) { c.options.OnProblem(LeftRemovals, &UnfinishedError{Left: left}) })
	}
	s.term = nil
	for k, n := range c.entries {
		if c.shardOf(k) == s && n.running == nil {
			c.dropTermState(k, n)
			c.updateEntryState(k, n)
		}
	}
}

// dropTermState drops what the next term of a key does not need. At the end of Run all stays, for the summary.
// The caller holds mu.
func (c *Controller) dropTermState(k Key, n *keyEntry) {
	if isClosed(c.stopped) {
		return
	}
	if len(n.removals) > 0 && c.isParked(k, n) {
		c.abandonFailedKey(k)
		n.removals = nil
	}
	c.pool.Forget(k)
	n.requeue, n.needsPatch, n.loop = false, false, loopDetector{}
	if c.objectOf(k) != nil {
		n.causes = slices.DeleteFunc(n.causes, func(cause observe.Cause) bool { return !c.options.EdgeTriggered || !isUpdate(cause) })
	}
}

// unfinishedKeys returns the keys of a shard whose work a successor may not see. The caller holds mu.
func (c *Controller) unfinishedKeys(s *shard) (left []Key) {
	for k, n := range c.entries {
		if c.shardOf(k) == s && (n.hasOurRemovals() || s.term != nil && s.continuous && c.needsHandOver(n)) && !c.isParked(k, n) {
			left = append(left, k)
		}
	}
	if s.term == nil || !s.term.unflushed {
		return left
	}
	for _, r := range c.resources {
		for k, o := range r.objects {
			if from := r.sourceOf(k); from != nil && from.Informer != nil && c.shardOf(Key{r.name, k}) == s {
				if now, exists := from.Informer.Store().Get(k); !exists || now.UID() != o.UID() {
					left = append(left, Key{r.name, k})
				}
			}
		}
	}
	return left
}

// endTerms ends all terms when Run ends.
func (c *Controller) endTerms() {
	c.mu.Lock()
	shards := slices.Clone(c.shards)
	c.mu.Unlock()
	for _, s := range shards {
		switch {
		case s.term == nil:
		case s.term.lease != nil:
			<-s.term.ended
		default:
			if len(c.allSources()) > 0 && (!c.waitsForSync() || isClosed(c.synced)) { // not for a recording
				c.handOver(context.Background(), s.term)
			}
			c.closeTerm(s.term)
		}
	}
}

// unfinishedError returns the work that Run has not done, or nil. drained is the result of the pool.
func (c *Controller) unfinishedError(drained error) *UnfinishedError {
	c.mu.Lock()
	e := &UnfinishedError{Left: c.leftUndone}
	for i := range c.shards {
		e.Left = append(e.Left, c.unfinishedKeys(&c.shards[i])...)
	}
	c.mu.Unlock()
	slices.SortFunc(e.Left, compareKeys)
	if e.Left = slices.Compact(e.Left); len(e.Left) > 0 {
		c.options.OnProblem(LeftRemovals, &UnfinishedError{Left: e.Left})
	}
	if cut, ok := errors.AsType[*workqueue.DrainError[Key]](drained); ok {
		e.Interrupted = cut.Left
	}
	if len(e.Left)+len(e.Interrupted) == 0 {
		return nil
	}
	return e
}

func compareKeys(a, b Key) int { return strings.Compare(a.String(), b.String()) }
