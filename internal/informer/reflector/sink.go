package reflector

import (
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Sink is the copy of the objects that a Reflector keeps up to date, usually an
// informer's store. A list reaches it as Begin, a Put for each object, and
// Commit. The watch that follows reaches it as calls of Apply and Advance.
//
// All methods are called from the goroutine of Reflector.Run, and must not
// block for long. An object is valid only during the call, so a sink that keeps
// it must Clone it.
type Sink interface {
	// Begin starts a list. The objects that are passed to Put until Commit are
	// the whole content of the source. consistent says that the list shows the
	// server's newest state. If the list fails, Begin is called again without a
	// Commit in between.
	Begin(consistent bool)

	// Put passes an object of a list. It returns true if the sink knows a newer
	// state of this object, which the sink then keeps until Commit. The reflector
	// only needs to know whether the list had any such object, so Put may go on
	// returning true for the rest of the list.
	Put(*wire.Object) (isOlder bool)

	// Commit ends a list, after which the sink has every change up to version.
	// The listed objects replace the sink's, even where those are newer. Objects
	// that were not listed are deleted, unless keep is set. keep means that an
	// item could not be read, so an unlisted object may still exist.
	Commit(version wire.Version, keep bool)

	// Apply passes a change: ADDED, MODIFIED, DELETED, or an unknown type. A
	// streaming list may deliver changes too, so Apply may come before Commit.
	// follows is false if the change contradicts the content of the sink. If that
	// happens outside of a list, the reflector plans a new list.
	Apply(watch.EventType, *wire.Object) (follows bool)

	// Advance says that the sink has every change up to version.
	Advance(version wire.Version)

	// Flush wakes the event handlers for the changes so far. It is called after
	// the events that arrived together, after every listBatch items of a LIST,
	// and whenever a request ends or fails. There may be nothing to flush.
	Flush()
}
