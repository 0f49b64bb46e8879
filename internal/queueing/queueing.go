// Package queueing has the parts of a workqueue that only Hark's controllers use. The types of package workqueue
// embed the holders below, which add no field or method that users can reach.
package queueing

import "time"

// Author says whether the runs of an item have themselves made the change that asks for a further one. After a
// success every change runs the item again, and only the Pace tells them apart. After a failure they differ.
type Author int8

const (
	// Other is the default. Its change ends a backoff, and wakes a parked item.
	Other Author = iota
	// PerhapsSelf is for a change that may also be another writer's, so it is never dropped. It runs a failed item
	// at once, unless the run before had such a change too. Then the item waits for its backoff. A parked item
	// waits for at least a minute, and twice as long each further time, up to 1000 s.
	PerhapsSelf
	// Self is for a change that is certain to be the item's own. It ends no backoff, and wakes no parked item.
	Self
)

// Origin describes the change for which an item is added.
type Origin struct {
	// Author is that of the change. Unless it is Other, the request is a change without a delay. Of the other
	// AddOptions only Lane counts then, and Batch only with PerhapsSelf.
	Author Author
	// Batch names a lane for this delivery alone. Give the same name to the many items that one event has made dirty,
	// so that they do not fill their own lanes. A change without a Batch moves the item back to its own lane.
	Batch string
}

// OriginHolder is embedded by workqueue.AddOptions.
type OriginHolder struct{ origin Origin }

func (h *OriginHolder) heldOrigin() *Origin { return &h.origin }

// OriginOf returns the Origin in a *workqueue.AddOptions, to read or to set.
func OriginOf(options interface{ heldOrigin() *Origin }) *Origin { return options.heldOrigin() }

// Pace has the fields of workqueue.Pace.
type Pace struct {
	Burst int
	Rest  time.Duration
}

// PaceHolder is embedded by workqueue.Options.
type PaceHolder struct{ pace Pace }

func (h *PaceHolder) heldPace() *Pace { return &h.pace }

// PaceOf returns the Pace in a *workqueue.Options, to read or to set. It counts the changes whose Author is not Other.
func PaceOf(options interface{ heldPace() *Pace }) *Pace { return options.heldPace() }

// AttemptsHolder is embedded by workqueue.Queue[T]. A is workqueue.Attempt[T].
type AttemptsHolder[T, A any] struct{ current func(item T) (A, bool) }

// HoldAttempts returns the holder of the function that Attempt calls.
func HoldAttempts[T, A any](current func(item T) (A, bool)) AttemptsHolder[T, A] {
	return AttemptsHolder[T, A]{current}
}

func (h *AttemptsHolder[T, A]) heldAttempt(item T) (A, bool) { return h.current(item) }

// Attempt returns the beginning of the current run of an item of a *workqueue.Queue, for workers that use no Pool: Item,
// Started, Class, Lane, Waited and Loop. It returns false if the item is not being processed, or the queue keeps no times.
func Attempt[T, A any](queue interface{ heldAttempt(T) (A, bool) }, item T) (A, bool) {
	return queue.heldAttempt(item)
}
