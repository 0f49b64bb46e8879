package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// The bounds of the controller's memory.
const (
	maxCauses         = 8        // of a key; further ones are merged into the last
	maxCauseBytes     = 16 << 20 // of old versions that only observers need; further causes have none
	maxRemovals       = 1024     // of a key; further ones are given up and reported
	maxParkedRemovals = 1000     // parked keys without an object; the oldest is forgotten
)

// keyEntry is the work of one key. The pool has its tries, and the queue its next time.
type keyEntry struct {
	removals []*removal      // the oldest first; they come before the causes
	causes   []observe.Cause // of the next reconcile of the present object, or of none
	running  *Reconcile
	requeue  bool // the last reconcile has returned RequeueAfter
	woken    bool // a cause since the last reconcile ends its parking
	busy     bool // it runs, or has work and is not parked
	idle     bool // the key is in Controller.idleKeys
	// interrupted is set if the end of Run has interrupted the last reconcile.
	interrupted bool
	needsPatch  bool // the object lacks the finalizer, and the filter has dropped its event
	terminating bool // the pool counts the tries of a clean-up
	bytes       int  // its part of Controller.causeBytes
	foreign     bool // a waiting change is known to be by another writer

	started, ended time.Time // of the last reconcile
	loop           loopDetector
}

// removal is an object that has left the cache: it was deleted, or is not selected any more.
type removal struct {
	last    *watch.Object
	causes  []observe.Cause
	absence observe.Absence // Present until it is known
	at      time.Time
	// reconciled and failure are the results of the living object, in case the removal is ignored.
	reconciled bool
	failure    *Failure

	tried bool
	done  bool // it has succeeded with RequeueAfter
	ours  bool // it has waited in a term of this process
}

func (n *keyEntry) hasWork() bool {
	return len(n.removals) > 0 || len(n.causes) > 0 || n.requeue || n.needsPatch
}

// ensureEntry returns the entry of a key, and makes it if necessary. The caller holds mu, as for all
// functions of this file but sweepEntries.
func (c *Controller) ensureEntry(k Key) *keyEntry {
	n := c.entries[k]
	if n == nil {
		n = &keyEntry{}
		c.entries[k] = n
		c.peak = max(c.peak, len(c.entries))
	}
	return n
}

// isParked reports whether a key is parked, and nothing has woken it.
func (c *Controller) isParked(k Key, n *keyEntry) bool {
	return !n.woken && n.running == nil && c.pool.IsParked(k)
}

// enqueue adds a cause to a key, and queues the key if this process works on it.
func (c *Controller) enqueue(k Key, cause observe.Cause, by changeAuthor) {
	t := c.shardOf(k).term
	if t == nil || t.phase == catchingUp || t.phase == closed || t.phase == handingOver && c.member == nil {
		// The next term reconciles all objects. It needs only what it cannot see in them.
		if c.member != nil && cause.IsChange() && (c.options.EdgeTriggered || c.objectOf(k) == nil) {
			n := c.ensureEntry(k)
			c.addCause(n, cause)
			c.updateEntryState(k, n)
		}
		return
	}
	_, failing := c.pool.Failure(k)
	if n := c.entries[k]; cause.Reason == observe.ReasonResync && (failing || n != nil && (n.running != nil || len(n.causes) > 0)) {
		return
	}
	if by == own && c.pool.IsParked(k) {
		return
	}
	n := c.ensureEntry(k)
	c.addCause(n, cause)
	defer c.updateEntryState(k, n)
	if by == own && (failing || n.running != nil) {
		return // it shortens no pause; a success queues the key
	}
	n.woken, n.foreign = true, n.foreign || by == foreign && cause.IsChange()
	var o workqueue.AddOptions
	switch d := c.options.Debounce; {
	case t.phase == handingOver:
	case n.loop.delay > 0 && (by == own || by == unknown && n.mayHaveCaused(&cause)):
		o.After = n.loop.delay
	case d <= 0 || !cause.IsChange():
	case failing:
		o.After = d
	default:
		o.After, o.Replace = min(d, time.Until(n.causes[0].Queued.Add(10*d))), true
	}
	c.queue.AddWith(k, o)
}

func (c *Controller) addCause(n *keyEntry, cause observe.Cause) {
	if !c.options.FromEvents && (len(c.observers) == 0 || c.causeBytes > maxCauseBytes) {
		cause.Old, cause.New = nil, nil
	}
	n.causes = appendCauses(n.causes, cause)
}

// appendCauses appends causes. From maxCauses on it merges them into the last one.
func appendCauses(causes []observe.Cause, more ...observe.Cause) []observe.Cause {
	for _, next := range more {
		if len(causes) < maxCauses {
			causes = append(causes, next)
			continue
		}
		last := &causes[maxCauses-1]
		next.Merged += 1 + last.Merged
		if next.Type == watch.EventModified && next.New != nil && last.New != nil && next.Key == last.Key && *next.Kind == *last.Kind {
			next.Type, next.Old = last.Type, last.Old
		}
		*last = next
	}
	return causes
}

var errTooManyRemovals = errors.New("too many earlier objects of this name wait for their reconcile")

// handleObjectRemoval handles an object that has left the cache. If that leads to no reconcile, the object's
// other work is dropped too. The error says that the removal was given up.
func (c *Controller) handleObjectRemoval(r *primaryResource, k Key, cause observe.Cause, leads bool) error {
	known := r.objects[k.Key]
	delete(r.objects, k.Key)
	r.objects = shrinkMap(r.objects, &r.peak)
	n := c.ensureEntry(k)
	defer c.updateEntryState(k, n)
	n.needsPatch = false
	t := c.shardOf(k).term
	if !leads || c.member == nil && t.phase == closed {
		if known.reconciled && n.running == nil {
			c.finished++
		}
		if n.causes, n.requeue = nil, false; len(n.removals) == 0 && n.running == nil {
			c.forgetRemoved(k)
		}
		return nil
	}
	gone := &removal{last: cause.Old, at: cause.Queued, reconciled: known.reconciled, causes: appendCauses(n.causes, cause), ours: t != nil && t.phase != closed}
	n.causes, n.requeue, n.woken = nil, false, true
	if len(n.removals) == maxRemovals {
		if gone.ours {
			c.recordAbandoned(Failure{Key: k, Error: errTooManyRemovals.Error()})
			return errors.Join(&UnfinishedError{Left: []Key{k}}, errTooManyRemovals)
		}
		n.removals = n.removals[:maxRemovals-1]
	}
	n.removals = append(n.removals, gone)
	if gone.ours {
		c.queue.AddAfter(k, c.options.Debounce)
	}
	return nil
}

// recordAbandoned remembers work that is given up, for the summary and the status.
func (c *Controller) recordAbandoned(f Failure) {
	f.Parked = time.Now()
	c.abandoned = append(c.abandoned[max(0, len(c.abandoned)-maxParkedRemovals+1):], f)
}

// abandonFailedKey ends the retries or the parking of a key.
func (c *Controller) abandonFailedKey(k Key) {
	if last, failed := c.pool.Failure(k); failed {
		c.recordAbandoned(failureOf(last))
	}
	c.pool.Forget(k)
}

// forgetRemoved drops the work of an object whose removal is not reconciled. Under a selector the
// object may still exist, so its failure counts.
func (c *Controller) forgetRemoved(k Key) {
	if c.resources[k.Resource].sourceOf(k.Key).selectsByContent() {
		c.abandonFailedKey(k)
	}
	c.pool.Forget(k)
}

// recordParkedRemoval notes that a key without an object is parked, and forgets the oldest one.
func (c *Controller) recordParkedRemoval(k Key) {
	c.parkedRemovals = append(slices.DeleteFunc(c.parkedRemovals, func(other Key) bool { return other == k }), k)
	if len(c.parkedRemovals) <= maxParkedRemovals {
		return
	}
	oldest := c.parkedRemovals[0]
	c.parkedRemovals = c.parkedRemovals[1:]
	if n := c.entries[oldest]; n != nil && n.running == nil && c.objectOf(oldest) == nil && c.isParked(oldest, n) {
		c.abandonFailedKey(oldest)
		n.removals, n.causes = nil, nil
		c.updateEntryState(oldest, n)
	}
}

// updateEntryState must be called after each change of an entry. It updates the state that is
// derived from the entry, and removes an entry that is no longer needed.
func (c *Controller) updateEntryState(k Key, n *keyEntry) {
	c.causeBytes -= n.bytes
	n.bytes = 0
	for i := range n.causes {
		if old := n.causes[i].Old; old != nil {
			n.bytes += (*wire.Object)(old).Size()
		}
	}
	c.causeBytes += n.bytes
	if t := c.shardOf(k).term; t != nil && t.awaited[k] && !c.delaysHandOver(t, k, n) {
		delete(t.awaited, k)
		trySignal(t.progress)
	}
	switch {
	case n.running != nil || n.hasWork() || n.idle || c.pool.IsParked(k):
	case n.ended.IsZero() || c.options.Loops.Runs == 0 && c.objectOf(k) != nil:
		delete(c.entries, k)
	default:
		n.idle = true
		c.idleKeys = append(c.idleKeys, k)
		trySignal(c.sweeps)
	}
	if len(c.entries) == 0 {
		c.entries = shrinkMap(c.entries, &c.peak)
	}
	if busy := n.running != nil || n.hasWork() && !c.isParked(k, n); busy != n.busy {
		if n.busy = busy; busy {
			c.busy++
		} else {
			c.busy--
			c.stopIfIdle()
		}
	}
}

// sweepEntries removes entries without work until ctx ends. An entry stays for the changes that its
// last reconcile has made, and until the handlers have got every state that this reconcile may have read.
func (c *Controller) sweepEntries(ctx context.Context) {
	for {
		select {
		case <-c.sweeps:
		case <-ctx.Done():
			return
		}
		before := time.Now()
		if sleep.For(ctx, ownWriteWindow) != nil || c.flushHandlers(ctx, true) != nil {
			return
		}
		c.mu.Lock()
		resting := c.idleKeys
		c.idleKeys = nil
		for _, k := range resting {
			n := c.entries[k]
			if n.idle = false; !n.ended.After(before) && n.running == nil && !n.hasWork() {
				n.started, n.ended = time.Time{}, time.Time{}
			}
			c.updateEntryState(k, n)
		}
		c.entries = shrinkMap(c.entries, &c.peak)
		c.mu.Unlock()
	}
}

// shrinkMap copies a map that has lost most of its keys, because a Go map never becomes smaller.
func shrinkMap[K comparable, V any](m map[K]V, peak *int) map[K]V {
	if *peak < 1024 || len(m) > *peak/4 {
		return m
	}
	*peak = len(m)
	return maps.Collect(maps.All(m))
}
