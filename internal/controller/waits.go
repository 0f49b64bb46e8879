package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// A cache may answer a read with "not yet": see watch.NotYetError. This file
// queues the reader's key again when the cache can answer. If the reconcile
// returns only such errors, its outcome is Waiting, which does not count as a
// failure. If it has gone on without the answer, or has also failed for another
// reason, it has its usual outcome, but the key is still queued again: see
// requeueAfterReads.
//
// One reason for "not yet" is a pending write: a write that the cache does not
// show yet. This file calls such a read refused. Unlike the other reasons, a
// pending write could hold up a key for ever, because the repeated reconcile
// may meet a new pending write, often its own. So the reads of the repeated
// reconcile ask the server. They also give up waiting after informer.WaitLimit,
// which counts from the key's first refusal rather than from each write.

// waits holds the keys to queue when the channel of a NotYetError is closed.
// Controller.mu guards it.
type waits struct {
	// ctx is the background context of Run. It is nil before and after Run.
	ctx context.Context
	// byChannel contains each channel that a goroutine waits for, with the keys
	// to queue when it is closed, and their options.
	byChannel map[<-chan struct{}]map[Key]workqueue.AddOptions
	// byKey lists the channels of each key, so that forget can find the key in
	// byChannel.
	byKey map[Key][]<-chan struct{}
}

func (w *waits) init(ctx context.Context) {
	*w = waits{
		ctx:       ctx,
		byChannel: map[<-chan struct{}]map[Key]workqueue.AddOptions{},
		byKey:     map[Key][]<-chan struct{}{},
	}
}

// NoteRead must be called with the error of each read during Options.Reconcile.
// If the error is a "not yet", NoteRead records what the key has to wait for.
// It ignores other errors and nil. The receiver is nil for a read outside of a
// reconcile, which is ignored too.
func (r *Reconcile) NoteRead(err error) {
	notYet, ok := errors.AsType[*watch.NotYetError](err)
	if r == nil || !ok {
		return
	}

	c := r.term.controller
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(r.awaited, notYet.Done) {
		r.awaited = append(r.awaited, notYet.Done)
	}
	if notYet.Reason == watch.PendingWrite {
		r.wasRefused = true
	}
}

// recordRefusal updates refusedSince after a reconcile. The error of the
// reconcile does not matter, because the user's code may hide that of the read.
// The caller holds mu.
func (c *Controller) recordRefusal(r *Reconcile, isFinished bool) {
	// A key with neither an object nor work left may never run again, and then
	// nothing would remove its entry, so it gets none. (r.Last is the deleted
	// object of a finalizer's cleanup.) An existing entry keeps its time, so that
	// new writes cannot extend the wait.
	runsAgain := !isFinished || r.Object != nil || r.Last != nil
	switch {
	case !r.wasRefused, !runsAgain:
		delete(c.refusedSince, r.Key)
	case c.refusedSince[r.Key].IsZero():
		c.refusedSince[r.Key] = time.Now()
	}
}

// WriteMissed is the first argument of Options.OnProblem if a reconcile stops
// waiting for pending writes.
const WriteMissed = "a reconcile has waited too long and goes on, so its reads may miss a write"

// withRepetition returns the context for the reads of a reconcile. If the
// previous reconcile was refused a read because of a pending write, these reads
// ask the server, and after informer.WaitLimit go on without the write.
func (c *Controller) withRepetition(ctx context.Context, r *Reconcile) context.Context {
	c.mu.Lock()
	since, isRepetition := c.refusedSince[r.Key]
	c.mu.Unlock()
	if !isRepetition {
		return ctx
	}

	var report sync.Once
	o := workqueue.AddOptions{Lane: r.Lane}

	// A read calls this function with the writes that it is still missing. The
	// result true lets it go on without them.
	return informer.WithRepetition(ctx, func(missing []*informer.PendingWrite) bool {
		// Keep waiting until the limit. Keep waiting too if the reconcile has
		// ended, because a goroutine may have kept its context.
		if time.Since(since) < informer.WaitLimit || !c.IsRunning(r.Key) {
			return false
		}

		report.Do(func() {
			const format = "%s: neither the watch nor a list has confirmed the write to %s"
			c.options.OnProblem(WriteMissed, fmt.Errorf(format, r.Key, missing[0].Key))
		})
		c.requeueAfterEvents(r.Key, missing, o)
		return true
	})
}

// requeueAfterEvents is called when a reconcile goes on without some pending
// writes. A pending write may stand for an event that another watch has
// delivered (see forms.go). That event has triggered this reconcile and does
// not come again, so the key is queued once more when the cache shows the
// change.
func (c *Controller) requeueAfterEvents(
	k Key, missing []*informer.PendingWrite, o workqueue.AddOptions,
) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, write := range missing {
		if write.Reason == informer.OtherForm {
			c.addWait(k, write.Done(), o)
		}
	}
}

// waitingError marks the error of a reconcile as a wait rather than a failure.
type waitingError struct{ error }

func (e waitingError) Unwrap() []error { return []error{e.error, workqueue.ErrWaiting} }

// IsWait reports whether the error of a reconcile will lead to the outcome
// Waiting. Such an error is no failure, so a layer (a wrapper around Reconcile)
// must not abandon work because of it.
func IsWait(err error) bool {
	return errors.Is(err, workqueue.ErrWaiting) || consistsOf(err, isNotYet)
}

// isNotYet reports whether err itself is a *watch.NotYetError. It does not look
// at wrapped errors.
func isNotYet(err error) bool {
	_, ok := err.(*watch.NotYetError) // consistsOf unwraps
	return ok
}

// consistsOf reports whether an error matches, or wraps only errors that do.
// Unlike errors.Is, it is false if one of several joined errors does not match.
// It is false for nil.
func consistsOf(err error, matches func(error) bool) bool {
	if matches(err) {
		return true
	}

	var wrapped []error
	switch wrapper := err.(type) { // this is the unwrapping
	case interface{ Unwrap() []error }:
		wrapped = wrapper.Unwrap()
	case utilerrors.Aggregate:
		wrapped = wrapper.Errors()
	case interface{ WrappedErrors() []error }: // go-multierror
		wrapped = wrapper.WrappedErrors()
	case interface{ Unwrap() error }:
		wrapped = []error{wrapper.Unwrap()}
	}

	for _, inner := range wrapped {
		if !consistsOf(inner, matches) {
			return false
		}
	}
	return len(wrapped) > 0
}

// requeueAfterReads arranges for the key of a reconcile to be queued when its
// unanswered reads can be answered. It returns the error of the reconcile,
// marked as a wait if these reads were all that went wrong.
func (c *Controller) requeueAfterReads(r *Reconcile, err error) error {
	r.NoteRead(err)

	// If the reconcile has also failed, the end of the wait must not let the key
	// escape its backoff again and again. So it counts as a change that the key
	// may have made itself: see workqueue.PerhapsSelf.
	o := workqueue.AddOptions{Lane: r.Lane, Author: workqueue.PerhapsSelf}
	switch {
	case consistsOf(err, isNotYet):
		// Nothing failed, so the key returns with its present priority.
		o = workqueue.AddOptions{Class: r.Class, Lane: r.Lane}
		err = waitingError{err}
	case r.Object == nil && r.Last == nil:
		// The reconcile has succeeded, or has failed for another reason, and the
		// key has no object. It is not added to waits, because if the answer never
		// came, no deletion would ever remove it again.
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, done := range r.awaited {
		c.addWait(r.Key, done, o)
	}
	return err
}

// addWait queues a key when a channel is closed. The caller holds mu.
func (c *Controller) addWait(k Key, done <-chan struct{}, o workqueue.AddOptions) {
	w := &c.waits
	ctx := w.ctx
	if ctx == nil {
		// Run is returning, and no goroutine may be started: see stopWaits.
		return
	}

	// All keys that wait for one channel share one goroutine.
	if w.byChannel[done] == nil {
		w.byChannel[done] = map[Key]workqueue.AddOptions{}
		c.background.Go(func() {
			select {
			case <-done:
				c.endWait(done)
			case <-ctx.Done():
			}
		})
	}

	w.byChannel[done][k] = o
	w.byKey[k] = append(w.byKey[k], done)
}

// endWait queues the keys that waited for a channel.
func (c *Controller) endWait(done <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()

	keys := c.waits.byChannel[done]
	for _, k := range slices.SortedFunc(maps.Keys(keys), resourcekey.Compare) {
		// A key without a term is not lost, because the next term queues every key.
		_ = c.enqueueLocked(k, telemetry.Cause{}, keys[k])
		c.waits.forget(k)
	}
	delete(c.waits.byChannel, done)
}

// forget removes a key from its waits.
func (w *waits) forget(k Key) {
	for _, done := range w.byKey[k] {
		delete(w.byChannel[done], k)
	}
	delete(w.byKey, k)
}

// stopWaits keeps a reconcile that outlives Run from starting a goroutine.
func (c *Controller) stopWaits() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waits.ctx = nil
}
