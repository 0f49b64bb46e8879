package workqueue

import "time"

// history holds what Options.Fair, Options.Pace and snapshots need to know
// about an item. A queue that keeps no times does without it: see Queue.timed.
type history[T comparable] struct {
	// laneName names the group with which the item shares the workers' time. It
	// is the result of Options.Lane, or the last AddOptions.Lane.
	laneName string

	// batch is the AddOptions.Batch of the pending delivery, or "".
	batch string

	// priority is the highest AddOptions.Priority of the pending delivery, or 0.
	priority int

	// lane is set while the entry is in a lane of a fair readyQueue. It stays set
	// from Get to Done, so that Done can charge that lane for the run.
	lane *lane[T]

	// changed is the start of the item's followUpWindow. It is set when a change
	// is added, and again when the run for that change ends. It is 0 if no change
	// was added since the entry was created.
	changed instant

	// runsChange is set from Get to Done if a change has asked for the run, and
	// not only a retry or a delay.
	runsChange bool

	// cause is the reason for the current run, or else for the last one.
	cause cause

	// wokeDuringRest is set if an own change has requested the pending delivery
	// within Pace.Rest after the last run.
	wokeDuringRest bool

	// class is that of the delivery that Get has last handed out.
	class Class

	// run is nil or empty until the item is first handed out. That saves a quarter of an
	// entry's memory for the items of a large backlog, which have not run yet.
	run *run
}

// run describes the current run of an item, or else its last one.
type run struct {
	// charged is the worker time that Get has charged to history.lane in advance.
	charged time.Duration

	// leadResets is the value of readyQueue.leadResets at that time.
	leadResets uint64

	started  instant       // when Get has handed the delivery out
	waited   time.Duration // how long it had been queued by then
	priority int           // its history.priority

	// ended is when Done was last called, or 0 before the first call.
	ended instant

	// loopRuns counts the runs in a row, including the current one, that were
	// requested only by own changes within Pace.Rest after the run before.
	// loopSince is the start of the first of these runs, and is valid while
	// loopRuns is positive.
	loopRuns  int
	loopSince instant
}

// ensureRun gives a history a run, unless it has one.
func (h *history[T]) ensureRun() {
	if h.run == nil {
		h.run = new(run)
	}
}

// lastEnd returns when Done was last called, or 0 before the first call.
func (h *history[T]) lastEnd() instant {
	if h.run == nil {
		return 0
	}
	return h.run.ended
}

// reset empties a history for another item. It keeps the memory of its run.
func (h *history[T]) reset() {
	*h = history[T]{run: h.run}
	if h.run != nil {
		*h.run = run{}
	}
}

// recordStart saves what a run needs to know about its delivery, and counts the
// run for the Pace. Get calls it before it clears the delivery.
func (e *entry[T]) recordStart(now instant) {
	e.previousOwnAuthor = e.ownAuthor

	h := e.history
	if h == nil {
		return
	}
	h.ensureRun()
	h.run.started = now
	h.run.waited = now - e.due
	h.run.priority = h.priority
	h.class = e.next.class
	h.runsChange = e.next.wantedNow && e.next.class != Routine
	h.cause = e.next.cause
	e.countRun(now)
}

// recordEnd records a call of Done.
func (h *history[T]) recordEnd(now instant) {
	h.run.ended = now
	h.changed = h.followUpStart(now)
	h.runsChange = false
}
