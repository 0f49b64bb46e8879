package keystate

import (
	"iter"
	"maps"
	"math"
	"slices"
	"time"
)

// run is the state of a running reconcile.
type run[R comparable] struct {
	reconcile  R
	awaited    []Channel // closed when its unanswered reads can be answered
	wasRefused bool      // a read was refused because of a pending write
}

// waitMemory is how long after a key's last wait its waits still count.
const waitMemory = 2 * time.Minute

// History is what a reconcile inherits from the earlier ones of its key, and from
// the events since.
type History[S comparable] struct {
	// Waits counts the last reconciles in a row whose outcome was Waiting. It is
	// zero if the last of them has ended two minutes ago, or earlier.
	Waits int
	// RefusedSince is zero unless the last reconcile was refused a read because of a
	// pending write. It is then the end of the first such reconcile in a row.
	RefusedSince time.Time
	// Expected holds the events that the reconcile must see, in no particular order.
	Expected []Expectation[S]
}

// Begin records that a key, which must not be running, is being reconciled.
func (t *Table[R, S]) Begin(k Key, reconcile R, now time.Time) (history History[S]) {
	t.recent[k] = notEnded
	t.update(k, func(r *record[R, S]) {
		r.run = &run[R]{reconcile: reconcile}
		r.isWoken = false

		// The reconcile repeats its reads, and so finds out anew what to wait for.
		t.stopWaiting(k, r)

		if now.Sub(r.lastWait) >= waitMemory {
			r.waits = 0
		}
		history = History[S]{Waits: r.waits, RefusedSince: r.refusedSince}
		if len(r.expected) > 0 {
			history.Expected = slices.Collect(maps.Values(r.expected))
			r.expected = nil
		}
	})
	return history
}

// Running returns the running reconcile of a key, if it has one.
func (t *Table[R, S]) Running(k Key) (reconcile R, isRunning bool) {
	if run := t.get(k).run; run != nil {
		return run.reconcile, true
	}
	return reconcile, false
}

// AllRunning iterates over the running reconciles, in no particular order.
func (t *Table[R, S]) AllRunning() iter.Seq2[Key, R] {
	return func(yield func(Key, R) bool) {
		for k, r := range t.records {
			if r.run != nil && !yield(k, r.run.reconcile) {
				return
			}
		}
	}
}

// NoteRead records that a read can be answered only when done is closed.
// isRefusal says that the reason is a pending write. It ignores a reconcile that
// has ended, because a goroutine may go on reading with its context.
func (t *Table[R, S]) NoteRead(k Key, reconcile R, done Channel, isRefusal bool) {
	run := t.get(k).run
	if run == nil || run.reconcile != reconcile {
		return
	}
	if !slices.Contains(run.awaited, done) {
		run.awaited = append(run.awaited, done)
	}
	if isRefusal {
		run.wasRefused = true
	}
}

// Awaited returns the channels that NoteRead has recorded for the running
// reconcile of a key. The caller must not modify the slice.
func (t *Table[R, S]) Awaited(k Key) []Channel {
	if run := t.get(k).run; run != nil {
		return run.awaited
	}
	return nil
}

// An Ending says how a reconcile has ended.
type Ending struct {
	// HasWorkLeft says that it has failed, has to wait, or wants to be repeated.
	HasWorkLeft bool
	// IsWaiting says that its outcome is Waiting.
	IsWaiting bool
	// HadObject says that it was given an object, or the last state of one.
	HadObject bool
	// IsAbsent says that the key has no object now. It matters only with HasWorkLeft.
	IsAbsent bool
}

// End records the end of the running reconcile of a key, which must have one.
func (t *Table[R, S]) End(k Key, e Ending, now time.Time) {
	t.ended++
	t.recent[k] = t.ended

	t.update(k, func(r *record[R, S]) {
		wasRefused := r.run.wasRefused
		r.run = nil

		// If an earlier reconcile has parked the key, that must not get it evicted now.
		r.isUnfinished = e.HasWorkLeft && e.IsAbsent
		if r.isUnfinished {
			t.unlistParked(k)
		}

		if e.IsWaiting {
			r.waits++
			r.lastWait = now
		} else {
			r.waits = 0
		}

		// A key with neither an object nor work left may never run again, and then
		// nothing would drop its record. An earlier refusal keeps its time, so that new
		// writes cannot extend the wait.
		runsAgain := e.HasWorkLeft || e.HadObject
		switch {
		case !wasRefused, !runsAgain:
			r.refusedSince = time.Time{}
		case r.refusedSince.IsZero():
			r.refusedSince = now
		}
	})
}

// A Mark is a point in the sequence of the ends of reconciles.
type Mark uint64

// notEnded is the mark of a reconcile that is running.
const notEnded Mark = math.MaxUint64

// Mark returns the present point, for DropRecentUpTo.
func (t *Table[R, S]) Mark() Mark { return t.ended }

// RunningAndRecent returns the keys that are running, or whose last reconcile has
// ended after the newest mark that DropRecentUpTo was given. Forget does not affect
// it. The keys are in no particular order.
//
// A store is updated before its event handlers are called, so these reconciles may
// have read a state that the handlers have not received. Suppose that an object is
// created, reconciled and deleted while a handler is behind, and that the handler
// misses both events. The key needs another reconcile, but no store has it, so only
// this list leads to it.
func (t *Table[R, S]) RunningAndRecent() []Key { return slices.Collect(maps.Keys(t.recent)) }

// DropRecentUpTo forgets that reconciles have ended before a mark was taken. It
// returns true if others have ended since.
func (t *Table[R, S]) DropRecentUpTo(mark Mark) (hasMore bool) {
	// Build a new map, because a Go map never shrinks.
	later := map[Key]Mark{}
	for k, ended := range t.recent {
		if ended > mark {
			later[k] = ended
		}
	}
	t.recent = later
	return t.ended > mark
}
