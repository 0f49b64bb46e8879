package controller

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Reconcile is one call of Options.Reconcile.
type Reconcile struct {
	observe.Reconcile
	Key Key
	// Secrets has the Secrets that the reconcile has read. Its error hides their values.
	Secrets Secrets
	// Loop is set if a hot loop begins with it, or gets a longer delay.
	Loop *observe.Loop

	entry        *keyEntry
	source       *Source
	term         *term
	removal      *removal        // nil unless a removal is reconciled
	entered      bool            // the term has allowed it, and counts it
	dropped      bool            // its work is not needed
	obsolete     bool            // dropObsoleteRemovals will drop its removal
	lastTry      bool            // a failure parks it
	hasUpdate    bool            // it has taken a cause of which isUpdate is true
	patchOnly    bool            // it only adds the finalizer
	cached       *watch.Object   // Object at the beginning; a clean-up has no Object
	prepareErr   error           // it is retried without a try
	finalizerErr error           // it fails without a call of Options.Reconcile
	observers    []observer      // whose Started was called
	hookCtx      context.Context // their result, for Ended
}

// reconcile is the function of the pool. endReconcile follows.
func (c *Controller) reconcile(ctx context.Context, k Key) (result workqueue.Result, err error) {
	r, observers := c.beginReconcile(k)
	if r == nil {
		return result, workqueue.ErrSkipped
	}
	if r.term.lease != nil {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		defer r.term.afterEnd(func() { cancel(replicas.ErrLeaseLost) })()
	}
	prepare := c.resolveAbsenceReason
	if c.options.Finalizer != "" {
		prepare = c.prepareFinalizer
	}
	if r.prepareErr = prepare(ctx, r); r.prepareErr != nil || r.dropped || r.obsolete {
		return result, workqueue.ErrSkipped
	}
	c.detectLoop(r)
	for _, o := range observers {
		if o.Started != nil && o.includesResource(k.Resource) {
			ctx = o.Started(ctx, &r.Reconcile)
		}
	}
	r.observers, r.hookCtx = observers, ctx
	if !c.admitReconcile(r) {
		return result, workqueue.ErrSkipped
	}
	defer func() {
		if value := recover(); value != nil {
			err = &workqueue.PanicError{Value: value, Stack: debug.Stack()}
		}
		if err == nil {
			return
		}
		r.Secrets.Add(r.Kind, r.Object, r.Last)
		for i := range r.Causes {
			r.Secrets.Add(r.Causes[i].Kind, r.Causes[i].Old, r.Causes[i].New)
		}
		if err = r.Secrets.Hide(err); !r.term.valid() {
			err = fmt.Errorf("%w: %w: %w", workqueue.ErrInterrupted, replicas.ErrLeaseLost, err)
		} else if r.lastTry {
			err = workqueue.Permanent(fmt.Errorf("given up, because a new object of this name waits: %w", err))
		}
	}()
	if r.finalizerErr != nil {
		return result, r.finalizerErr
	}
	result, err = c.options.Reconcile(ctx, r)
	if c.options.Finalizer != "" && r.Object == nil && err == nil && result.RequeueAfter <= 0 {
		err = c.removeFinalizer(ctx, r)
	}
	return result, err
}

// beginReconcile takes the next work of a key from its entry. It returns nil if there is none now.
func (c *Controller) beginReconcile(k Key) (*Reconcile, []observer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, t := c.entries[k], c.shardOf(k).term
	if n == nil || t == nil {
		return nil, nil
	}
	defer c.updateEntryState(k, n)
	c.dropObsoleteRemovals(k, n)
	if !n.hasWork() || c.isParked(k, n) || !(t.phase == working || t.phase == handingOver && c.needsHandOver(n)) || !t.valid() {
		return nil, nil
	}
	of := c.resources[k.Resource]
	r := &Reconcile{Key: k, entry: n, term: t, source: of.sourceOf(k.Key)}
	r.Item, r.Kind, r.Started = k.Key, of.kind, time.Now()
	if len(n.removals) > 0 {
		gone := n.removals[0]
		if !gone.tried {
			if last, failed := c.pool.Failure(k); failed {
				gone.failure = new(failureOf(last))
			}
			c.pool.Forget(k)
		}
		r.removal, r.Last, r.Absence, r.Causes = gone, gone.last, gone.absence, gone.causes
		if len(n.removals) == 1 && c.objectOf(k) == nil { // it covers the changes of related objects
			r.Causes, n.causes = appendCauses(r.Causes, n.causes...), nil
		}
		r.lastTry = gone.tried && c.newObjectWaits(k, n) && time.Since(n.causes[0].Queued) >= newObjectPatience
		gone.causes, gone.tried = nil, true
	} else {
		if r.Object = c.objectOf(k); !c.options.FromEvents && !r.refreshObject() {
			return nil, nil
		}
		r.Causes, n.causes = n.causes, nil
		r.hasUpdate = slices.ContainsFunc(r.Causes, isUpdate)
		r.cached, r.patchOnly, n.needsPatch = r.Object, len(r.Causes) == 0 && !n.requeue, false
		terminating := c.options.Finalizer != "" && r.Object != nil && r.Object.Deleting()
		if terminating && !n.terminating { // a clean-up has its own tries
			c.pool.Forget(k)
		}
		n.terminating = terminating
	}
	if len(r.Causes) == 0 && !r.patchOnly {
		r.Causes = append(r.Causes, causeWithoutObject(observe.ReasonRequeue))
	}
	if failed, _ := c.pool.Failure(k); failed.Outcome != workqueue.Parked {
		r.Tries = failed.Tries
	}
	r.Tries++
	n.running, n.requeue, n.woken, n.foreign = r, false, false, false
	return r, c.observers
}

// newObjectPatience is how long a failing removal may keep a new object of its name waiting.
const newObjectPatience = time.Minute

func (c *Controller) newObjectWaits(k Key, n *keyEntry) bool {
	return len(n.causes) > 0 && c.objectOf(k) != nil
}

// dropObsoleteRemovals drops the removals that are obsolete, and a parked one that keeps other work
// waiting. The caller holds mu.
func (c *Controller) dropObsoleteRemovals(k Key, n *keyEntry) {
	for ; len(n.removals) > 0; n.removals = slices.Delete(n.removals, 0, 1) {
		gone, next := n.removals[0], &n.causes
		if len(n.removals) > 1 {
			next = &n.removals[1].causes
		}
		switch {
		case c.firstRemovalIsObsolete(k, n):
			*next = appendCauses(slices.DeleteFunc(gone.causes, func(cause observe.Cause) bool { return cause.Type == watch.EventDeleted }), *next...)
			c.pool.Forget(k)
		case gone.tried && c.pool.IsParked(k) && (len(n.removals) > 1 || c.newObjectWaits(k, n)):
			c.abandonFailedKey(k)
		default:
			return
		}
	}
}

// firstRemovalIsObsolete reports whether the removed object is selected again, or whether the
// removal has succeeded and would keep a new object waiting. The caller holds mu.
func (c *Controller) firstRemovalIsObsolete(k Key, n *keyEntry) bool {
	if len(n.removals) == 0 {
		return false
	}
	gone, next := n.removals[0], c.objectOf(k)
	if len(n.removals) > 1 {
		next = n.removals[1].last
	}
	return next != nil && (gone.done || gone.last != nil && gone.last.UID() != "" && gone.last.UID() == next.UID())
}

// refreshObject replaces Object by its newest version. It returns false if the store has another object,
// or none. Then an event is on its way to the handler, and will queue the key.
func (r *Reconcile) refreshObject() bool {
	newest, exists := r.source.Informer.Store().Get(r.Item)
	if exists != (r.Object != nil) || exists && newest.UID() != r.Object.UID() {
		return false
	}
	r.Object = newest
	return true
}

// resolveAbsenceReason sets Absence for a key without an object. A watch reports an object that leaves its
// selectors as deleted, so only the server can tell the difference.
func (c *Controller) resolveAbsenceReason(ctx context.Context, r *Reconcile) error {
	if r.Object != nil || r.Absence == observe.Deleted {
		return nil
	}
	var uid string
	var exists bool
	if s := r.source; s.selectsByContent() {
		var err error
		if uid, exists, err = s.Selection.Lookup(ctx, r.Item); err != nil {
			return err
		}
		if err := c.flushHandlers(ctx, false); err != nil { // the object may have come back
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case r.removal == nil:
		r.Absence, r.dropped = observe.NotFound, exists || c.options.FromEvents
		return nil
	case exists && uid == r.Last.UID():
		r.Absence = observe.Unselected
	default:
		r.Absence = observe.Deleted
	}
	r.obsolete = c.firstRemovalIsObsolete(r.Key, r.entry)
	r.dropped = !r.obsolete && c.options.Ignore[r.Absence]
	return nil
}

// admitReconcile reports whether a reconcile may start. The Lease then waits for its end.
func (c *Controller) admitReconcile(r *Reconcile) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.entered = r.term.phase != closed && r.term.valid(); r.entered {
		r.term.running++
		r.entry.started, r.entry.ended = r.Started, time.Time{}
	}
	return r.entered
}

// endReconcile is called by the pool after each call of reconcile.
func (c *Controller) endReconcile(run workqueue.Attempt[Key]) {
	r := c.recordOutcome(run)
	if r == nil {
		return
	}
	switch {
	case r.prepareErr == nil, errors.Is(r.prepareErr, errStale), isClosed(c.stopped):
	case r.patchOnly:
		c.options.OnProblem(FinalizerFailed, r.prepareErr)
	default:
		c.options.OnProblem(LookupFailed, r.prepareErr)
	}
	for _, o := range r.observers {
		if o.Ended != nil && o.includesResource(r.Key.Resource) {
			o.Ended(r.hookCtx, &r.Reconcile)
		}
	}
	if r.entered {
		c.options.OnEnd(r)
	}
}

// recordOutcome updates the entry of a key after a reconcile, which it returns. It returns nil if none began.
func (c *Controller) recordOutcome(run workqueue.Attempt[Key]) *Reconcile {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := run.Item
	n := c.entries[k]
	if n == nil || n.running == nil {
		return nil
	}
	defer c.updateEntryState(k, n)
	r := n.running
	n.running, r.Attempt = nil, withPlainKey(run)
	if r.entered {
		n.ended, n.interrupted = time.Now(), run.Outcome == workqueue.Interrupted && !errors.Is(run.Err, replicas.ErrLeaseLost)
		r.term.running--
		trySignal(r.term.progress)
	}
	switch {
	case r.dropped, run.Outcome == workqueue.Succeeded, run.Outcome == workqueue.Requeued:
		c.recordSuccess(r)
	case run.Outcome == workqueue.Parked:
		c.parkWork(r)
	default:
		c.restoreCauses(r)
	}
	if r.prepareErr != nil {
		c.queue.RecordError(k, r.prepareErr)
		c.queue.AddRateLimited(k)
	}
	if c.shardOf(k).term == nil {
		c.dropTermState(k, n)
	}
	return r
}

// withPlainKey returns an attempt with the key alone as its item.
func withPlainKey(r workqueue.Attempt[Key]) workqueue.Attempt[watch.Key] {
	return workqueue.Attempt[watch.Key]{
		Item: r.Item.Key, Waited: r.Waited, Started: r.Started, Duration: r.Duration, Tries: r.Tries, Failures: r.Failures,
		Result: r.Result, Err: r.Err, Outcome: r.Outcome, Next: r.Next,
	}
}

// recordSuccess handles a success. The caller holds mu, as for parkWork and restoreCauses.
func (c *Controller) recordSuccess(r *Reconcile) {
	k, n, again := r.Key, r.entry, r.Outcome == workqueue.Requeued
	objects := c.resources[k.Resource].objects
	switch o, exists := objects[k.Key]; {
	case r.patchOnly:
	case r.removal != nil:
		if r.dropped && r.removal.failure != nil && r.Absence == observe.Unselected {
			c.recordAbandoned(*r.removal.failure)
		} else if (r.entered || r.removal.reconciled) && !r.removal.done {
			c.finished++
		}
		if r.removal.done, r.removal.absence = true, r.Absence; !again {
			n.removals = slices.DeleteFunc(n.removals, func(gone *removal) bool { return gone == r.removal })
		}
	case c.isRemoved(r) && len(n.removals) > 0:
		n.removals[0].reconciled = true
	case c.isRemoved(r):
		c.finished++
	case exists && !r.dropped:
		o.selected, o.reconciled = true, true
		objects[k.Key] = o
		fallthrough
	default:
		n.requeue = again
	}
	if r.dropped {
		c.pool.Forget(k)
	}
	if (r.removal != nil || r.dropped || !n.woken) && (len(n.causes) > 0 || n.needsPatch || slices.ContainsFunc(n.removals, (*removal).isPending)) {
		c.queue.AddAfter(k, max(n.loop.delay, c.options.Debounce))
	}
}

func (r *removal) isPending() bool { return !r.done }

// isRemoved reports whether the object of a reconcile has left the cache meanwhile.
func (c *Controller) isRemoved(r *Reconcile) bool {
	now := c.objectOf(r.Key)
	return r.cached != nil && (now == nil || now.UID() != r.cached.UID())
}

// parkWork handles a reconcile that has parked its key.
func (c *Controller) parkWork(r *Reconcile) {
	k, n := r.Key, r.entry
	if r.removal != nil {
		c.restoreCauses(r)
		if c.dropObsoleteRemovals(k, n); !c.pool.IsParked(k) {
			n.woken = true
			c.queue.Add(k)
		}
	} else if !n.woken {
		n.causes = nil // its own changes
	}
	if c.objectOf(k) == nil {
		c.recordParkedRemoval(k)
	}
}

// restoreCauses puts the causes of a reconcile back, for the next try.
func (c *Controller) restoreCauses(r *Reconcile) {
	n, causes := r.entry, slices.Clone(r.Causes) // observers may keep them
	for i := range causes {
		causes[i].Tried = causes[i].Tried || r.entered
	}
	n.woken = n.woken || !r.entered
	switch {
	case r.removal != nil:
		r.removal.causes, r.removal.absence, r.removal.done = causes, r.Absence, false
		if r.obsolete {
			c.queue.Add(r.Key)
		} else if r.Outcome == workqueue.Retried && c.newObjectWaits(r.Key, n) {
			c.queue.AddAfter(r.Key, time.Until(n.causes[0].Queued.Add(newObjectPatience)))
		}
	case !c.isRemoved(r):
		n.causes, n.needsPatch = appendCauses(causes, n.causes...), n.needsPatch || r.patchOnly
	case len(n.removals) > 0:
		n.removals[0].causes = appendCauses(causes, n.removals[0].causes...)
	case len(n.causes) == 0: // a filter has dropped the removal
		c.forgetRemoved(r.Key)
	}
}
