package delta

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Event is what FIFO.Pop returns: either a change as the handler should see it,
// or a mark.
type Event struct {
	// Type is watch.EventAdded, EventModified, EventDeleted, or Mark.
	Type watch.EventType

	// These fields are set unless Type is Mark. They are copied into the Event of
	// package internal/informer, which documents them.
	Key               watch.Key
	Old, New          *wire.Object
	Cause             watch.Cause
	FinalStateUnknown bool
	Merged            int
	Received          time.Time

	// These fields are set only if Type is Mark.
	Reached  chan<- struct{} // the argument of FIFO.Mark, or nil
	Overflow bool            // changes were merged or missed since the last mark
}

// Mark is the Type of an Event that stands for a position in the FIFO, and not
// for a change of an object.
const Mark watch.EventType = "MARK"

// Change is what FIFO.Push takes: a change of one key in a store. It becomes an
// Added event if Old is nil, and a Deleted event if New is nil. If their UIDs
// differ, it becomes a Deleted and then an Added event. Otherwise it becomes a
// Modified event. A change with neither Old nor New causes no event.
type Change struct {
	Key   watch.Key
	Old   *wire.Object // the state before the change, or nil if there was none
	New   *wire.Object // the state after the change, or nil if there is none
	Cause watch.Cause

	// Final is the object's last state, as the watch has sent it in a DELETED
	// event. It is nil for other changes, including a deletion that was inferred
	// from a list, which gets Event.FinalStateUnknown.
	Final *wire.Object

	// IgnoresUIDs takes all states of the key for those of one object.
	IgnoresUIDs bool

	// Received is when the change was queued.
	Received time.Time
}
