package delta

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Event is what FIFO.Pop returns: a change as the handler should see it, or a
// mark. informer.Event describes the fields of a change.
type Event struct {
	Type              watch.EventType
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
// Added event if Old is nil, a Deleted event if New is nil, both if their UIDs
// differ, and a Modified event otherwise.
type Change struct {
	Key      watch.Key
	Old, New *wire.Object // nil if the object does not exist
	Cause    watch.Cause
	Final    *wire.Object // the object of a DELETED event, or nil
	Received time.Time
}
