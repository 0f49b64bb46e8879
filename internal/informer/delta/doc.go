// Package delta implements the DeltaFIFO: the events that wait between a store
// and one handler.
//
// Each change has the state before and after it. An entry of the queue keeps
// the state that the handler saw last and the newest one. At the queue's bound
// a change is merged into the newest entry of its key:
//
//	Add    then Update                 one Added, newest state
//	Add    then Delete                 nothing
//	Update then Update                 one Modified, first old and newest new state
//	Update then Delete                 one Deleted
//	Delete then Add, another UID       Deleted, then Added; objects in between are left out
//	Delete then Add, the same UID      one Modified
//	Resync while a change waits        the change
//
// A merge hides a state from the handler. So a special event of the type Mark
// follows, which reports the overflow.
package delta
