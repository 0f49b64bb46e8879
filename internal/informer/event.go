package informer

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Event is a change of one object. A handler may keep Old and New; they keep
// their bytes in memory.
type Event struct {
	// Type is watch.EventAdded, EventModified or EventDeleted.
	Type watch.EventType
	Key  watch.Key

	// Old is the state in this handler's previous event of the object. It is nil
	// for Added. For Deleted it is the last known state, or nil if the handler
	// never got one.
	Old *wire.Object

	// New is the newest state. It is nil for Deleted, and equals Old for a resync.
	New *wire.Object

	// Cause says why the handler gets the event.
	Cause watch.Cause

	// FinalStateUnknown is set on a Deleted that comes from a list, where the
	// object was missing. Old may then be out of date.
	FinalStateUnknown bool

	// Merged is the number of further changes in this event: see
	// HandlerOptions.MaxPending.
	Merged int

	// Received is when the informer stored the change, or began the resync or the
	// handler.
	Received time.Time
}

// Object returns New, or Old for Deleted.
func (e *Event) Object() *wire.Object {
	if e.New != nil {
		return e.New
	}
	return e.Old
}
