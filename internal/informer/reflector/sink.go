package reflector

import (
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Sink receives the objects and changes of a source. All methods are called
// from the goroutine of Run, and must not block for long. An object is valid
// only during the call: keep a Clone.
type Sink interface {
	// Begin starts a list: the objects passed to Put until Commit are the whole
	// content. A consistent list has the newest state. Another Begin may come before
	// Commit.
	Begin(consistent bool)

	// Put passes an object of a list. stale is true if the sink knows a newer state
	// of this object, and may stay true for the rest of the list. The sink keeps
	// that state until Commit.
	Put(*wire.Object) (stale bool)

	// Commit ends a list. The listed objects replace newer versions, too. All
	// others are deleted, unless keep is set because an object could not be read.
	// The sink now has every change up to version.
	Commit(version wire.Version, keep bool)

	// Apply passes a change: ADDED, MODIFIED, DELETED, or an unknown type. follows
	// is false if the change contradicts the content of the sink. Then the
	// reflector lists again.
	Apply(watch.EventType, *wire.Object) (follows bool)

	// Advance says that the sink has every change up to version.
	Advance(version wire.Version)

	// Flush wakes the handlers. It is called after all changes that arrived
	// together, and after every 256 items of a list.
	Flush()
}
