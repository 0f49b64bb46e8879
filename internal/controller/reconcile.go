package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// Func reconciles one key. Its errors are those of the packages workqueue and
// outcome.
type Func func(context.Context, *Reconcile) (workqueue.Result, error)

// Reconcile is one call of Options.Reconcile. Object is the newest object, or
// nil. A layer may change what observers are told: Object, Absence, Last and
// Causes.
type Reconcile struct {
	telemetry.Reconcile
	Key Key
	// Secrets has the Secrets that the reconcile has read. Observers do not get
	// their values.
	Secrets telemetry.Secrets
	// ID is the same for all reconciles of one key in one controller. Their reads
	// pass it as informer.Read.Reader.
	ID any
	// NotYet is a *watch.NotYetError if Object may be out of date. A layer
	// returns it instead of calling the user's code.
	NotYet error
	// Waits counts the reconciles in a row before this one that had the outcome
	// Waiting.
	Waits int

	// awaited has the channels of the reads that had no answer. Controller.mu
	// guards it.
	awaited []<-chan struct{}
	// wasRefused is set if a pending write has refused a read. Controller.mu
	// guards it.
	wasRefused bool

	// source is the primary source that has the object, or would have it.
	source *Source
	// unpin lets the namespace of the key leave the stores. endReconcile calls it.
	unpin func()
	// term is set when the gate has let the reconcile pass. The term waits for it
	// until leaveTerm is called. Both are set under Controller.mu. leaveTerm may
	// be called several times.
	term      *Term
	leaveTerm func()
	// allowRelease is the result of membership.Term.LetExpire. It is set under
	// Controller.mu if the reconcile is still in Controller.running when its term
	// has stopped waiting.
	allowRelease func()
	observation  observation
}

// reconcile is the function of the pool. endReconcile follows each call.
func (c *Controller) reconcile(ctx context.Context, k Key) (workqueue.Result, error) {
	attempt, _ := workqueue.AttemptOf[Key](ctx)
	r, t := c.newReconcile(attempt)
	if r == nil {
		return workqueue.Result{}, workqueue.ErrSkipped
	}

	ctx = c.markRepetition(ctx, r)
	c.awaitOtherForms(r)
	r.readObject(ctx)

	c.followLoop(r)

	// Observers are called before the reconcile enters the term. The term would
	// otherwise wait for a blocked observer, and keep its Lease.
	ctx = c.observers.started(ctx, r)
	g := t.enter(r)
	if g == nil {
		return workqueue.Result{}, workqueue.ErrSkipped
	}

	// Cancel the reconcile when the grant ends. If it ignores the end of its
	// context, the term stops waiting for it after stuckLimit.
	if g.lease != nil {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		stop := context.AfterFunc(g.ctx, func() { cancel(g.whyEnded()) })
		defer stop()
		stopLimit := context.AfterFunc(ctx, func() { time.AfterFunc(stuckLimit, r.leaveTerm) })
		defer stopLimit()
	}

	result, err := c.options.Reconcile(ctx, r)

	// The end of the grant may be what has caused the error, so it counts as an
	// interruption and not as a failure of the key.
	if err != nil && !g.valid() {
		if why := g.whyEnded(); !errors.Is(err, why) {
			err = fmt.Errorf("%w: %w", why, err)
		}
		return result, fmt.Errorf("%w: %w", workqueue.ErrInterrupted, err)
	}
	return result, c.awaitReads(r, err)
}

// MayRunElsewhere reports whether a reconcile was interrupted because another
// process may take over its key.
func (r *Reconcile) MayRunElsewhere() bool {
	return errors.Is(r.Err, election.ErrLeaseLost) || errors.Is(r.Err, election.ErrHandedOver)
}

// stuckLimit is how long a term waits for a reconcile whose context has ended.
// Without a limit, one stuck reconcile would stop all keys of its shard at the
// next hand-over or late renewal.
const stuckLimit = 15 * time.Second

// stopWaitingForReconciles lets the terms end although some of their reconciles
// are stuck.
func (c *Controller) stopWaitingForReconciles() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.running {
		if r.term != nil {
			r.leaveTerm()
		}
	}
}

// newReconcile prepares the reconcile of a key, and records it as running. It
// returns nil if the key has no term that admits it, or if the stores lack its
// namespace.
func (c *Controller) newReconcile(attempt workqueue.Attempt[Key]) (*Reconcile, *Term) {
	k := attempt.Item
	r := &Reconcile{Key: k, ID: [2]any{c, k}}
	r.Attempt = withPlainKey(attempt)
	r.Waits, _ = c.waited.Get(k)

	r.source = c.primarySourceOf(k)
	unpin, ok := c.pinNamespace(r.source, k)
	if !ok {
		c.ForgetIfOutside(k)
		return nil, nil
	}
	r.unpin = unpin

	c.mu.Lock()
	t := c.termOf(k)
	if t == nil || !t.admitOrDefer(r) {
		c.mu.Unlock()
		unpin()
		return nil, nil
	}

	c.running[k] = r
	c.waits.forget(k)
	c.mu.Unlock()
	return r, t
}

// readObject reads the object of a reconcile from its store. It blocks only if
// the previous reconcile was refused a read: see markRepetition.
func (r *Reconcile) readObject(ctx context.Context) {
	if s := r.source; s != nil {
		r.Kind = new(s.Selection.Kind())
		end, err := s.Informer.BeginRead(ctx, informer.Read{Key: r.Key.Key, Reader: r.ID})
		switch {
		case err == nil:
			defer end()
		case isNotYet(err):
			r.NotYet = fmt.Errorf("%s: %w", r.Kind, err)
		}
		r.Object, _ = s.Informer.Store().Get(r.Key.Key)
	}

	if r.Object == nil {
		r.Absence = telemetry.NotFound
	}
}

// endReconcile cleans up after a reconcile, and reports it. The pool calls it
// once it has decided what happens to the key.
func (c *Controller) endReconcile(attempt workqueue.Attempt[Key]) {
	k := attempt.Item
	isComplete := attempt.Err == nil && attempt.Result.RequeueAfter <= 0
	isFinished := attempt.Outcome == workqueue.Skipped || isComplete
	isUnfinishedAbsent := !isFinished && c.Object(k) == nil

	// The key becomes recent before it stops running, so that RequeueAll always
	// finds it in one of the two places.
	c.mu.Lock()
	r := c.running[k]
	if r != nil {
		c.requeueAll.addRecent(k)
		c.unfinishedAbsent.Delete(k)
		if isUnfinishedAbsent {
			c.unfinishedAbsent.Set(k, struct{}{})
		}
		c.recordRefusal(r, isFinished)
		delete(c.running, k)
	}
	c.mu.Unlock()
	if r == nil {
		// newReconcile has turned the key away, so there is nothing to report.
		return
	}

	defer r.unpin()
	if r.allowRelease != nil {
		r.allowRelease()
	}

	r.Attempt = withPlainKey(attempt)
	if attempt.Outcome == workqueue.Waiting {
		c.waited.Set(k, r.Waits+1)
	} else {
		c.waited.Delete(k)
	}
	if attempt.Outcome == workqueue.Parked && isUnfinishedAbsent {
		c.limitParkedAbsent(k)
	}

	// The term waits for OnEnd, but neither for AfterEnd nor for the observers,
	// which may block.
	if r.term != nil {
		if c.options.OnEnd != nil {
			c.options.OnEnd(r)
		}
		r.term.giveUpIfSlow(attempt)
		r.leaveTerm()
		c.options.AfterEnd(r)
	}
	c.observers.ended(r)
}

// withPlainKey returns a copy of an attempt whose item lacks the resource, as
// observers expect it.
func withPlainKey(a workqueue.Attempt[Key]) workqueue.Attempt[watch.Key] {
	return workqueue.Attempt[watch.Key]{
		Item:     a.Item.Key,
		Class:    a.Class,
		Lane:     a.Lane,
		Waited:   a.Waited,
		Started:  a.Started,
		Duration: a.Duration,
		Tries:    a.Tries,
		Failures: a.Failures,
		Result:   a.Result, Err: a.Err, Outcome: a.Outcome, Next: a.Next, Loop: a.Loop,
	}
}
