// Package delta implements the DeltaFIFO: the queue of events that wait between
// an informer's store and one of its handlers.
//
// A slow handler must not make the queue grow without limit, so the queue has a
// bound. Below it, each change gets an entry of its own, which holds the states
// before and after the change. At the bound, a change is merged into the newest
// entry of its key, if there is one. The handler then gets:
//
//	Add    then Update                 one Added, newest state
//	Add    then Delete                 nothing
//	Update then Update                 one Modified, first old and newest new state
//	Update then Delete                 one Deleted
//	Delete then Add, another UID       Deleted, then Added; objects in between are left out
//	Delete then Add, the same UID      one Modified
//	Any change, then Resync            only the change, even below the bound
//
// A merge hides a state from the handler. To let the handler know, the queue
// adds a special event of the type Mark, whose Overflow field is set. One such
// mark reports all merges since the previous mark.
//
// An Unbounded queue merges nothing, and keeps every resync.
package delta
