// Package keystatus describes the items of a workqueue.Pool for observers. It
// translates the pool's bookkeeping into the states of package telemetry, which
// a controller then reports as its Status and its Keys.
package keystatus

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"time"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// AddPool sets the fields of a status that describe the workers and their runs.
func AddPool[T comparable](s *telemetry.Status, pool workqueue.PoolStats[T]) {
	s.Counts = pool.Counts
	s.Workers = pool.Workers
	s.AllBusySince = pool.AllBusySince
	for _, running := range pool.Running {
		s.Running = append(s.Running, running.Started)
		if running.Stuck {
			s.Stuck++
		}
	}
}

// All iterates over the items that are not idle, each once. The running items
// come first, then the queued ones in their expected order, then the delayed
// ones. Last come the parked items, which have failed and are not retried.
//
// The caller must fill in KeyStatus.Key, Error and Cause, which depend on what
// the items stand for.
func All[T comparable](pool *workqueue.Pool[T]) iter.Seq2[T, telemetry.KeyStatus] {
	return func(yield func(T, telemetry.KeyStatus) bool) {
		stats := pool.Stats()
		queue := pool.Queue().Snapshot()

		// Stuck workers take no items, so they do not count for the expected wait.
		running := map[T]workqueue.Running[T]{}
		usableWorkers := stats.Workers
		for _, r := range stats.Running {
			running[r.Item] = r
			if r.Stuck {
				usableWorkers--
			}
		}

		// An item stays parked until its next run has ended, so it may be in the
		// queue as well. It must not be yielded twice.
		parkedInQueue := map[T]bool{}
		byState := [][]workqueue.Entry[T]{queue.Processing, queue.Queued, queue.Delayed}
		for _, entries := range byState {
			for _, e := range entries {
				if e.Failed != nil && e.Failed.Outcome == workqueue.Parked {
					parkedInQueue[e.Item] = true
				}
				s := describe(&e, usableWorkers)
				s.Stuck = running[e.Item].Stuck
				s.Stack = cmp.Or(running[e.Item].Stack, s.Stack)
				if !yield(e.Item, s) {
					return
				}
			}
		}

		for _, last := range pool.Parked() {
			if !parkedInQueue[last.Item] && !yield(last.Item, describeParked(&last)) {
				return
			}
		}
	}
}

// describe returns the status of an item in the queue. workers is the number of
// workers that share the work ahead of it.
func describe[T comparable](e *workqueue.Entry[T], workers int) telemetry.KeyStatus {
	s := telemetry.KeyStatus{
		Class:   e.Class,
		Lane:    e.Lane,
		Failing: e.Failures > 0,
		Next:    e.Due,
		Limited: e.Limited,
	}
	if e.Failed != nil {
		s.Tries = e.Failed.Tries
		s.NotReady = errors.Is(e.Failed.Err, workqueue.ErrAgain)
		s.Failing = s.Failing && !s.NotReady
	}
	if e.Loop.Rest > 0 {
		// The item's own writes keep triggering it. Such a loop is reported only
		// once the queue slows it down, by a Rest between the runs.
		s.Loop = new(e.Loop)
	}

	// A running item has Started, a delayed one has Due, and a queued one has
	// neither. The cases after the first two say why an item is delayed.
	switch {
	case !e.Started.IsZero():
		s.State = telemetry.Running
		s.Since = e.Started
		s.Next = time.Time{}
	case e.Due.IsZero():
		s.State = telemetry.Queued
		s.Since = e.Queued
		if workers > 0 {
			s.Wait = e.WorkAhead / time.Duration(workers)
		}
	case e.Waiting:
		s.State = telemetry.Waiting
	case e.Failed != nil:
		// That includes a parked item with a change, which the queue delays because
		// the failed run may have made it. It runs again like any retried item.
		s.State = telemetry.Retrying
		s.Stack = PanicStack(e.Failed.Err)
		s.Since = endOf(e.Failed)
	default:
		s.State = telemetry.Scheduled
	}
	return s
}

// describeParked returns the status of an item that is not retried after its
// last attempt.
func describeParked[T comparable](last *workqueue.Attempt[T]) telemetry.KeyStatus {
	return telemetry.KeyStatus{
		State:   telemetry.Parked,
		Since:   endOf(last),
		Lane:    last.Lane,
		Failing: true,
		Tries:   last.Tries,
	}
}

// PanicStack returns the stack of a workqueue.PanicError, and "" for other
// errors. It drops the frames above the call of panic, which only show how the
// panic was recovered.
func PanicStack(err error) string {
	panicked, ok := errors.AsType[*workqueue.PanicError](err)
	if !ok {
		return ""
	}

	// If the stack has no such line, Index returns -1, and the whole stack is kept.
	start := bytes.Index(panicked.Stack, []byte("\npanic(")) + 1
	return string(panicked.Stack[start:])
}

// endOf returns when an attempt ended.
func endOf[T comparable](a *workqueue.Attempt[T]) time.Time { return a.Started.Add(a.Duration) }
