package record

import (
	"time"

	"github.com/gocampus/hark/watch"
)

// Event is one event of a recording.
type Event struct {
	// Time at which the recorder got the event.
	Time time.Time
	// Stream is the index of the event's Stream.
	Stream int
	// Type is watch.EventAdded, EventModified or EventDeleted.
	Type watch.EventType
	// Cause is initial for objects that existed when the recording began, watch for
	// changes that a watch reported, and relist for changes that a watch missed and
	// a list showed.
	Cause watch.Cause
	Key   watch.Key
	// Object is the state after the event, in JSON. For EventDeleted it is the last
	// known state, or nil if there is none.
	Object *watch.Object
	// FinalStateUnknown is set on a deletion that a list showed and no watch
	// reported.
	FinalStateUnknown bool
	// Merged is the number of earlier changes that are merged into this event,
	// because they came faster than they could be written.
	Merged int
	// Err says why Object has only metadata: it could not be decoded, or was too
	// large. It is usually empty.
	Err string
}
