package controller

import (
	"context"
	"maps"
	"time"

	"github.com/gocampus/hark/internal/controller/keystate"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/workqueue"
)

// addRunning records a reconcile as running, and returns its term. It returns
// nil instead if there is no term, or if it does not admit the key. Both happen
// under one lock, so that a term that ends finds every key that it has admitted.
func (s *scheduler) addRunning(r *Reconcile) *Term {
	s.mu.Lock()
	defer s.mu.Unlock()

	t := s.termOf(r.Key)
	if t != nil && t.state == catchingUp {
		t.deferKey(r.Key, workqueue.AddOptions{Class: r.Class, Lane: r.Lane})
	}
	if t == nil || !t.admits(r.Key) {
		s.noteUnfinished(r)
		return nil
	}
	delete(s.unfinished, r.Key)
	r.history = s.keys.Begin(r.Key, r, time.Now())
	r.Waits = r.history.Waits
	return t
}

// noteUnfinished is called for a reconcile that may not start. The queue then
// forgets the key and its failures, so that observers would take it for done. It
// needs no record if it runs when its term opens, or is another process's by now.
// The caller holds mu.
func (s *scheduler) noteUnfinished(r *Reconcile) {
	t := s.termOf(r.Key)
	isClosing := t != nil && t.state == closing
	onlyTermHasEnded := t == nil && s.options.Replicas == nil
	if isClosing || onlyTermHasEnded {
		// A key that is turned away again has lost its tries the first time.
		s.unfinished[r.Key] = max(s.unfinished[r.Key], r.Tries-1)
	}
}

// unfinishedKeys returns a copy of s.unfinished.
func (s *scheduler) unfinishedKeys() map[Key]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.unfinished)
}

// removeRunning undoes addRunning, and records what the key needs for its next
// reconcile. It returns nil if the key was not running. isUnfinishedAbsent says
// that the key has work left, but no object.
func (s *scheduler) removeRunning(attempt workqueue.Attempt[Key]) (r *Reconcile, isUnfinishedAbsent bool) {
	k := attempt.Item
	isComplete := attempt.Err == nil && attempt.Result.RequeueAfter <= 0
	hasWorkLeft := !isComplete && attempt.Outcome != workqueue.Skipped
	isUnfinishedAbsent = hasWorkLeft && s.sources.Object(k) == nil

	s.mu.Lock()
	defer s.mu.Unlock()
	r, isRunning := s.keys.Running(k)
	if !isRunning {
		return nil, false
	}

	s.keys.End(k, keystate.Ending{
		HasWorkLeft: hasWorkLeft,
		IsWaiting:   attempt.Outcome == workqueue.Waiting,
		HadObject:   r.hadObject(),
		IsAbsent:    isUnfinishedAbsent,
	}, time.Now())
	chans.TrySignal(s.hasRecent)
	return r, isUnfinishedAbsent
}

// parkAbsent records that a key without an object is parked. To make room for it,
// it may evict other such keys.
func (s *scheduler) parkAbsent(k Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, evicted := range s.keys.Park(k) {
		// Queue.Forget clears only the failures, and so can never cancel a reconcile.
		s.queue.Forget(evicted)
		s.reporter.Forget(evicted)
	}
}

// IsRunning reports whether a key is being reconciled.
func (s *scheduler) IsRunning(k Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, isRunning := s.keys.Running(k)
	return isRunning
}

// mayBeFailing reports whether the last reconcile of a key has failed, or the
// running one still may.
func (s *scheduler) mayBeFailing(k Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, hasFailed := s.pool.Failure(k)
	_, isRunning := s.keys.Running(k)
	return hasFailed || isRunning
}

// stopWaitingForReconciles lets the terms end although some of their reconciles
// are stuck.
func (s *scheduler) stopWaitingForReconciles() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.keys.AllRunning() {
		if r.term != nil {
			r.leaveTerm()
		}
	}
}

// runningAndRecentKeys returns the keys whose reconciles may have read a state
// that the handlers have not received.
func (s *scheduler) runningAndRecentKeys() []Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys.RunningAndRecent()
}

// mark returns the argument for a later call of dropRecentUpTo.
func (s *scheduler) mark() keystate.Mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys.Mark()
}

// dropRecentUpTo drops the recent keys whose reconciles ended before a mark.
func (s *scheduler) dropRecentUpTo(mark keystate.Mark) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if hasMore := s.keys.DropRecentUpTo(mark); hasMore {
		chans.TrySignal(s.hasRecent)
	}
}

// forgetRecentKeys stops counting keys as recent once the event handlers have
// received all that their reconciles could have read: see
// keystate.Table.RunningAndRecent. It runs until ctx ends.
func (s *scheduler) forgetRecentKeys(ctx context.Context) {
	for {
		select {
		case <-s.hasRecent:
		case <-ctx.Done():
			return
		}

		// Pause, so that one flush serves all reconciles that end meanwhile.
		if sleep.For(ctx, time.Second) != nil {
			return
		}

		// After the flush, the handlers have seen every state that a reconcile
		// could have read before this moment.
		caughtUp := s.mark()
		if flushHandlers(ctx, s.sources.all()) != nil {
			return
		}
		s.dropRecentUpTo(caughtUp)
	}
}
