package delta

import (
	"time"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// Event is an event for a handler: see informer.Event. Its Type is "" for a mark.
type Event struct {
	Type              watch.EventType
	Key               watch.Key
	Old, New          *wire.Object
	Cause             watch.Cause
	FinalStateUnknown bool
	Merged            int
	Received          time.Time

	// Of a mark.
	Reached  chan<- struct{} // the argument of Queue.Mark, or nil
	Overflow bool            // changes were merged since the last mark
}

// Change is a change of one key in a store.
type Change struct {
	Key      watch.Key
	Old, New *wire.Object // nil if the object does not exist
	Cause    watch.Cause
	Final    *wire.Object // the object of a DELETED event, or nil
	Received time.Time
}

// AppendEvents appends the events for a change: none, one, or Deleted and Added if the key has
// another object.
func (c *Change) AppendEvents(events []Event) []Event {
	e := Event{Key: c.Key, Cause: c.Cause, Received: c.Received}
	if c.Old != nil && (c.New == nil || c.Old.UID() != c.New.UID()) {
		deleted := e
		deleted.Type, deleted.Old, deleted.FinalStateUnknown = watch.EventDeleted, c.Old, true
		if c.Final != nil && c.Final.UID() == c.Old.UID() {
			deleted.Old, deleted.FinalStateUnknown = c.Final, false
		}
		events = append(events, deleted)
	} else if c.Old != nil {
		e.Type, e.Old, e.New = watch.EventModified, c.Old, c.New
		return append(events, e)
	}
	if c.New != nil {
		e.Type, e.New = watch.EventAdded, c.New
		events = append(events, e)
	}
	return events
}
