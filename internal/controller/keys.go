package controller

import (
	"iter"
	"maps"
	"slices"
)

// The state of a key is spread over the queue, the pool and several maps of the
// Controller. This file inspects and resets it as a whole, for the controller
// and for its layers, which are wrappers around Reconcile such as package
// finalizer. The package comment lists the states.

// IsParked reports whether a key is parked: it has failed for good, and is not
// retried until something changes.
func (c *Controller) IsParked(k Key) bool { return c.pool.IsParked(k) }

// IsRunning reports whether a key is being reconciled.
func (c *Controller) IsRunning(k Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running[k] != nil
}

// ResetTries makes a running reconcile the first try of its key, and resets the
// key's backoff. A layer calls it when the key moves on to different work, such
// as the finalizer's cleanup after a deletion.
func (c *Controller) ResetTries(r *Reconcile) {
	c.queue.Forget(r.Key)
	r.Tries = 1
}

// keysWithState returns the keys that are queued, delayed, running or parked,
// or whose reads wait for something. The result may contain duplicates.
func (c *Controller) keysWithState() []Key {
	var keys []Key
	queue := c.queue.Snapshot()
	for _, entry := range slices.Concat(queue.Queued, queue.Delayed, queue.Processing) {
		keys = append(keys, entry.Item)
	}
	for _, attempt := range c.pool.Parked() {
		keys = append(keys, attempt.Item)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	keys = slices.AppendSeq(keys, maps.Keys(c.expected))
	keys = slices.AppendSeq(keys, maps.Keys(c.refusedSince))
	return slices.AppendSeq(keys, maps.Keys(c.waits.byKey))
}

// Forget makes a key idle: it cancels a requested reconcile or retry, and drops
// the key's failures and what it waits for. A running reconcile goes on.
func (c *Controller) Forget(k Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetLocked(k)
}

// forgetLocked is Forget for a caller that holds mu.
func (c *Controller) forgetLocked(k Key) {
	if t := c.termOf(k); t != nil {
		delete(t.deferred, k)
	}

	c.unfinishedAbsent.Delete(k)
	c.dropped.Delete(k)
	delete(c.expected, k)
	delete(c.refusedSince, k)
	c.queue.Remove(k)
	c.observers.forget(k)
	c.waits.forget(k)
}

// These limit the parked keys without an object. They would otherwise pile up,
// because a change that wakes them may never come. Their names may be of any
// length, because the API server does not validate the name of an owner.
const (
	maxParkedAbsent      = 1000
	maxParkedAbsentBytes = 1 << 20
)

// unfinishedKey is what Controller.unfinishedAbsent knows about a key.
type unfinishedKey struct {
	// isWoken is set if another reconcile has been requested since the last one
	// began. The key will then run again, even if it is parked.
	isWoken bool
}

// noteWakeUp records that another reconcile of a key has been requested, so that
// the key is not evicted before then. The caller holds mu.
func (c *Controller) noteWakeUp(k Key) {
	if r := c.running[k]; r != nil {
		r.isWoken = true
	}
	if _, isUnfinished := c.unfinishedAbsent.Get(k); isUnfinished {
		c.unfinishedAbsent.Set(k, unfinishedKey{isWoken: true})
	}
}

// addParkedAbsent records that a key without an object is parked. To make room
// for it, it may evict other such keys.
func (c *Controller) addParkedAbsent(k Key) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// The longest keys go first, so that a few of them displace no ordinary ones.
	byLength := func(a, b Key) int { return lengthOf(a) - lengthOf(b) }
	for totalLength(c.parkedAbsent) > maxParkedAbsentBytes {
		c.evictParkedAbsent(slices.MaxFunc(c.parkedAbsent, byLength))
	}
	if len(c.parkedAbsent) == maxParkedAbsent {
		c.evictParkedAbsent(c.parkedAbsent[0])
	}
	c.parkedAbsent = append(c.parkedAbsent, k)
}

// removeParkedAbsent takes a key out of parkedAbsent. The caller holds mu.
func (c *Controller) removeParkedAbsent(k Key) {
	c.parkedAbsent = slices.DeleteFunc(c.parkedAbsent, func(other Key) bool { return other == k })
}

// evictParkedAbsent takes a key out of parkedAbsent, and drops what its last
// reconcile has left. The caller holds mu, so the key cannot be woken meanwhile.
func (c *Controller) evictParkedAbsent(k Key) {
	c.removeParkedAbsent(k)

	// A key that runs again needs its causes and its state. If it is parked once
	// more, it returns to the list.
	unfinished, isUnfinished := c.unfinishedAbsent.Get(k)
	runsAgain := unfinished.isWoken || c.running[k] != nil
	if runsAgain || !isUnfinished {
		return
	}

	// Queue.Forget clears only the failures. Unlike Controller.Forget, it can never
	// cancel a reconcile.
	c.queue.Forget(k)
	c.observers.forget(k)
	c.unfinishedAbsent.Delete(k)
	delete(c.refusedSince, k)
}

// lengthOf returns the bytes of a key's namespace and name.
func lengthOf(k Key) int { return len(k.Namespace) + len(k.Name) }

// totalLength returns the sum of lengthOf over keys.
func totalLength(keys []Key) (total int) {
	for _, k := range keys {
		total += lengthOf(k)
	}
	return total
}

// NamesByNamespace groups keys for log messages. It iterates over their
// namespaces, each with the names of its keys. The keys must be sorted.
func NamesByNamespace(keys []Key) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		var names []string
		for at, k := range keys {
			names = append(names, k.Name)
			if at+1 < len(keys) && keys[at+1].Namespace == k.Namespace {
				continue
			}
			if !yield(k.Namespace, names) {
				return
			}
			names = nil
		}
	}
}
