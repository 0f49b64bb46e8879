package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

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

// NoteRead must be called with the error of each read during Options.Reconcile.
// If the error is a "not yet", NoteRead records what the key has to wait for.
// It ignores other errors and nil. The receiver is nil for a read outside of a
// reconcile, which is ignored too.
func (r *Reconcile) NoteRead(err error) {
	notYet, ok := errors.AsType[*watch.NotYetError](err)
	if r == nil || !ok {
		return
	}

	s := r.term.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys.NoteRead(r.Key, r, notYet.Done, notYet.Reason == watch.PendingWrite)
}

// WriteMissed is the first argument of Options.OnProblem if a reconcile stops
// waiting for pending writes.
const WriteMissed = "a reconcile has waited too long and goes on, so its reads may miss a write"

// withRepetition returns the context for the reads of a reconcile. If the
// previous reconcile was refused a read because of a pending write, these reads
// ask the server, and after informer.WaitLimit go on without the write.
func (s *scheduler) withRepetition(ctx context.Context, r *Reconcile) context.Context {
	since := r.history.RefusedSince
	if since.IsZero() {
		return ctx
	}

	var report sync.Once
	o := workqueue.AddOptions{Lane: r.Lane}

	// A read calls this function with the writes that it is still missing. The
	// result true lets it go on without them.
	return informer.WithRepetition(ctx, func(missing []*informer.PendingWrite) bool {
		// Keep waiting until the limit. Keep waiting too if the reconcile has
		// ended, because a goroutine may have kept its context.
		if time.Since(since) < informer.WaitLimit || !s.IsRunning(r.Key) {
			return false
		}

		report.Do(func() {
			const format = "%s: neither the watch nor a list has confirmed the write to %s"
			s.options.OnProblem(WriteMissed, fmt.Errorf(format, r.Key, missing[0].Key))
		})
		s.requeueAfterEvents(r.Key, missing, o)
		return true
	})
}

// requeueAfterEvents is called when a reconcile goes on without some pending
// writes. A pending write may stand for an event that another watch has
// delivered (see forms.go). That event has triggered this reconcile and does
// not come again, so the key is queued once more when the cache shows the
// change.
func (s *scheduler) requeueAfterEvents(
	k Key, missing []*informer.PendingWrite, o workqueue.AddOptions,
) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, write := range missing {
		if write.Reason == informer.OtherForm {
			s.addWait(k, write.Done(), o)
		}
	}
}

// requeueAfterReads arranges for the key of a reconcile to be queued when its
// unanswered reads can be answered. It returns the error of the reconcile,
// marked as a wait if these reads were all that went wrong.
func (s *scheduler) requeueAfterReads(r *Reconcile, err error) error {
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
	case !r.hadObject():
		// The reconcile has succeeded, or has failed for another reason, and the
		// key has no object. It does not wait, because if the answer never came, no
		// deletion would ever drop its record.
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, done := range s.keys.Awaited(r.Key) {
		s.addWait(r.Key, done, o)
	}
	return err
}

// addWait queues a key when a channel is closed. The caller holds mu.
func (s *scheduler) addWait(k Key, done <-chan struct{}, o workqueue.AddOptions) {
	end := s.waitsEnd
	if end == nil {
		// Run is returning, and no goroutine may be started: see stopWaits.
		return
	}

	// All keys that wait for one channel share one goroutine.
	if isNew := s.keys.AddWait(k, done, o); isNew {
		s.waiting.Go(func() {
			select {
			case <-done:
				s.endWait(done)
			case <-end:
			}
		})
	}
}

// endWait queues the keys that waited for a channel.
func (s *scheduler) endWait(done <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	waiters := s.keys.EndWait(done)
	for _, k := range slices.SortedFunc(maps.Keys(waiters), resourcekey.Compare) {
		// A key without a term is not lost, because the next term queues every key.
		_ = s.enqueueLocked(k, telemetry.Cause{}, waiters[k])
	}
}

// startWaits lets keys wait for caches until ctx ends.
func (s *scheduler) startWaits(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waitsEnd = ctx.Done()
}

// stopWaits waits for the goroutines of addWait, after the context of startWaits has
// ended. It keeps a reconcile that outlives Run from starting another one.
func (s *scheduler) stopWaits() {
	s.mu.Lock()
	s.waitsEnd = nil
	s.mu.Unlock()
	s.waiting.Wait()
}
