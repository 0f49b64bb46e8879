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
	"github.com/gocampus/hark/internal/outcome"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// A cache may answer a read with "not yet": see watch.NotYetError. A reconcile that returns nothing but that has the outcome
// Waiting, which is no failure. Its key is queued when the cache can answer. So is the key of a reconcile that has gone
// on without the answer, or has also failed.
//
// A pending write differs from the other reasons, because the repetition of a
// reconcile may meet a new one, often its own. So that this cannot go on for ever,
// a repetition asks the server, and informer.WaitLimit counts from the first
// refusal of the key and not from each write.

// waits has the keys to queue when the channel of a NotYetError is closed. Controller.mu guards it.
type waits struct {
	// ctx is that of Run's background. It is nil before and after Run.
	ctx context.Context
	// byChannel has each channel that a goroutine waits for, with its keys. byKey has the same pairs.
	byChannel map[<-chan struct{}]map[Key]workqueue.AddOptions
	byKey     map[Key][]<-chan struct{}
}

func (w *waits) init(ctx context.Context) {
	*w = waits{ctx: ctx, byChannel: map[<-chan struct{}]map[Key]workqueue.AddOptions{}, byKey: map[Key][]<-chan struct{}{}}
}

// NoteRead gets the error of each read of a reconcile. The receiver and the error may be nil.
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

// markRepetition returns the context for the reads of a reconcile. See
// informer.WithRepetition.
func (c *Controller) markRepetition(ctx context.Context, r *Reconcile) context.Context {
	c.mu.Lock()
	since, isRepetition := c.refusedSince[r.Key]
	c.mu.Unlock()
	if !isRepetition {
		return ctx
	}

	var report sync.Once
	o := workqueue.AddOptions{Lane: r.Lane}
	return informer.WithRepetition(ctx, func(missing []*informer.PendingWrite) bool {
		// A goroutine may keep the context after the reconcile has ended.
		if time.Since(since) < informer.WaitLimit || !c.IsRunning(r.Key) {
			return false
		}

		report.Do(func() {
			const format = "%s: neither the watch nor a list has confirmed the write to %s"
			c.options.OnProblem(WriteMissed, fmt.Errorf(format, r.Key, missing[0].Key))
		})

		// The event of another form does not come again, so its change would be
		// lost without a further reconcile.
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, write := range missing {
			if write.IsEvent {
				c.addWait(r.Key, write.Done(), o)
			}
		}
		return true
	})
}

// waitingError marks the error of a reconcile as one that is no failure.
type waitingError struct{ error }

func (e waitingError) Unwrap() []error { return []error{e.error, outcome.ErrWaiting} }

// IsWait reports whether the error of a reconcile will lead to the outcome Waiting. A layer must not give up work for it.
func IsWait(err error) bool { return errors.Is(err, outcome.ErrWaiting) || consistsOf(err, isNotYet) }

func isNotYet(err error) bool {
	_, ok := err.(*watch.NotYetError) //nolint:errorlint // consistsOf unwraps
	return ok
}

// consistsOf reports whether an error matches, or wraps only errors that do. It is false for nil.
func consistsOf(err error, matches func(error) bool) bool {
	if matches(err) {
		return true
	}
	var parts []error
	switch wrapper := err.(type) { //nolint:errorlint // this is the unwrapping
	case interface{ Unwrap() []error }:
		parts = wrapper.Unwrap()
	case utilerrors.Aggregate:
		parts = wrapper.Errors()
	case interface{ WrappedErrors() []error }: // go-multierror
		parts = wrapper.WrappedErrors()
	case interface{ Unwrap() error }:
		parts = []error{wrapper.Unwrap()}
	}
	return len(parts) > 0 && !slices.ContainsFunc(parts, func(part error) bool { return !consistsOf(part, matches) })
}

// awaitReads lets the key of a reconcile wait for the reads that had no answer. It returns the error for the pool.
func (c *Controller) awaitReads(r *Reconcile, err error) error {
	r.NoteRead(err)
	o := workqueue.AddOptions{Lane: r.Lane, Author: workqueue.PerhapsSelf} // so a key that fails does not escape its backoff
	switch {
	case consistsOf(err, isNotYet):
		o = workqueue.AddOptions{Class: r.Class, Lane: r.Lane}
		err = waitingError{err}
	case r.Object == nil && r.Last == nil: // nothing would ever remove the key from a wait that does not end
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
		return
	}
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

// endWait queues the keys of a channel.
func (c *Controller) endWait(done <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := c.waits.byChannel[done]
	for _, k := range slices.SortedFunc(maps.Keys(keys), CompareKeys) {
		_ = c.enqueueLocked(k, observe.Cause{}, keys[k]) // the next term queues every key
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
