package delta

import (
	"cmp"
	"math"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// eventList is the content of a FIFO. It orders and merges the events, and
// leaves locking and waiting to the FIFO.
//
// The first event of a key always gets an entry, and bound limits the further
// ones. In this example the bound is 1, and "a 1→2" is a change of the key a
// from version 1 to 2. The third change is merged, which also adds a mark that
// reports the overflow:
//
//	push a 1→2    [a 1→2]
//	push a 2→3    [a 1→2] [a 2→3]
//	push a 3→4    [a 1→2] [a 2→4] [mark]
//	push b 5→6    [a 1→2] [a 2→4] [mark] [b 5→6]
//
// Each entry begins with the state at which the previous one of its key ends.
type eventList struct {
	// bound is the number of entries that may wait behind an older entry of their
	// key, or Unbounded.
	bound int

	// head is the sentinel of a ring of all entries, in the order of arrival.
	head entry

	// length is the number of entries that are not marks.
	length int

	// outdated is the memory, in bytes, of the intermediate states that merging
	// would free. It is the sum of entry.counted over all entries.
	outdated int

	// newest holds the newest entry of each key. Only merging needs it, so it stays
	// empty if the list is Unbounded.
	newest map[watch.Key]*entry
	peak   int // the largest len(newest) since the map was made

	// overflow is set if changes were merged or missed since the last mark was
	// popped. While it is set, the list contains a mark.
	overflow bool

	// reached holds the argument of each mark, which may be nil, in the order of the marks.
	reached []chan<- struct{}
}

// entry is a waiting event or mark. A list gives each handler an entry for each object at
// once, so an entry holds nothing that can be derived, such as its key.
type entry struct {
	prev, next   *entry // link all entries, in the order of arrival
	older, newer *entry // link the entries of one key, unless the list is Unbounded

	// The change leads from before to after. nil means that there is no object.
	before, after *wire.Object

	// last is the last known state of the object in before, if that object has
	// been deleted or replaced. It becomes the Old of the Deleted event, and is
	// nil while the object exists.
	last *wire.Object

	received time.Time
	merged   int32 // the number of further changes that were merged into it

	// counted is the entry's share of eventList.outdated, as of the last recount.
	counted int32

	cause watch.Cause

	// isFinal is set if last comes from a DELETED event of the watch, and so is
	// certain to be the final state.
	isFinal     bool
	ignoresUIDs bool // see Change.IgnoresUIDs
	isMark      bool // a mark uses only the ring: see FIFO.Mark
}

// key returns the key of an entry that causes an event.
func (e *entry) key() watch.Key { return cmp.Or(e.after, e.before).Key() }

// maxOutdated is the value of eventList.outdated from which changes are merged,
// unless the list is Unbounded. It is checked before a change is added, so it
// is not a hard limit.
const maxOutdated = 64 << 20

// shrinkAbove is the eventList.peak above which the map of newest entries is
// replaced once it is empty, to free its memory.
const shrinkAbove = 256

// newEventList returns an empty list, whose ring consists of only the sentinel.
func newEventList(bound int) *eventList {
	l := &eventList{bound: bound, newest: map[watch.Key]*entry{}}
	l.head.prev = &l.head
	l.head.next = &l.head
	return l
}

// push appends a change, or merges it into the newest entry of its key if the
// list is full. A list that has a bound drops a resync if its key has an entry.
func (l *eventList) push(c Change) {
	waiting := l.newest[c.Key]
	furtherEvents := l.length - len(l.newest) // those behind the first of their key
	hasRoom := furtherEvents < l.bound && l.outdated < maxOutdated

	switch {
	case waiting == nil:
		l.addEntry(c, waiting)
	case c.Cause == watch.CauseResync:
		// The waiting event already gives the handler the newest state, so the
		// resync would add nothing.
	case hasRoom:
		l.addEntry(c, waiting)
	default:
		l.merge(waiting, c)
	}
}

// empty reports whether the list has neither events nor marks.
func (l *eventList) empty() bool { return l.head.next == &l.head }

// addEntry appends an entry for a change. older is the newest entry of its key
// so far, or nil.
func (l *eventList) addEntry(c Change, older *entry) {
	// The key has no object before or after the change, so there is nothing to
	// report.
	if c.Old == nil && c.New == nil {
		return
	}

	e := &entry{
		before:   c.Old,
		after:    c.New,
		cause:    c.Cause,
		received: c.Received,
		older:    older,

		ignoresUIDs: c.IgnoresUIDs,
	}
	e.updateLastState(c)
	if older != nil {
		older.newer = e
		l.recount(older)
	}

	l.link(e)
	l.recount(e)

	l.length++
	if l.bound != Unbounded {
		l.newest[c.Key] = e
		l.peak = max(l.peak, len(l.newest))
	}
}

// merge folds a change into e, the newest entry of its key, and records that
// the handler misses a state. It removes e if the changes cancel each other
// out.
func (l *eventList) merge(e *entry, c Change) {
	l.markMissedChanges()

	e.after = c.New
	e.cause = c.Cause
	e.received = c.Received
	e.merged = min(e.merged, math.MaxInt32-1) + 1
	e.updateLastState(c)
	l.recount(e)

	// For example, a creation and a deletion leave nothing to report.
	if !e.producesEvent() {
		l.removeEntry(e, c.Key)
	}
}

// markMissedChanges makes sure that a mark will report an overflow.
func (l *eventList) markMissedChanges() {
	if !l.overflow {
		l.overflow = true
		l.addMark(nil)
	}
}

// addMark appends a mark: see FIFO.Mark.
func (l *eventList) addMark(reached chan<- struct{}) {
	l.link(&entry{isMark: true})
	l.reached = append(l.reached, reached)
}

// updateLastState updates last and isFinal for a change that becomes part of
// the entry. They describe the object in before, so the changes of a successor
// with another UID leave them alone.
func (e *entry) updateLastState(c Change) {
	switch {
	case e.before == nil:
		// The handler knows no object whose deletion it could be told of.
	case c.New != nil && !e.isSuccessor(c.New):
		// The object still exists, or has come back.
		e.last = nil
		e.isFinal = false
	case c.Final != nil && !e.isSuccessor(c.Final):
		e.last = c.Final
		e.isFinal = true
	case c.Old != nil && !e.isSuccessor(c.Old):
		// The object is gone without a DELETED event, as after a relist.
		e.last = c.Old
		e.isFinal = false
	}
}

// isSuccessor reports whether a state belongs to another object than e.before.
func (e *entry) isSuccessor(state *wire.Object) bool {
	return !e.ignoresUIDs && state.HasOtherUID(e.before)
}

// producesEvent reports whether the entry causes an event: a change or a resync.
func (e *entry) producesEvent() bool {
	if e.cause == watch.CauseResync {
		return e.after != nil
	}
	return !sameState(e.before, e.after)
}

// sameState reports whether two states, which may be nil, are equal.
func sameState(a, b *wire.Object) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Equal(b)
}

// recount updates l.outdated after a change of an entry or its neighbors. e may
// be nil.
func (l *eventList) recount(e *entry) {
	if e == nil {
		return
	}

	l.outdated -= int(e.counted)
	e.counted = int32(min(e.outdatedBytes(), maxOutdated))
	l.outdated += int(e.counted)
}

// outdatedBytes returns the memory that an entry keeps only because its key has
// further entries, and that merging would therefore free.
//
// Two states of each key do not count. The newest is in the store anyway, and
// the one that the handler has seen last is needed even after a merge. So a
// list or relist of any size counts as 0, since it has one change for each key.
func (e *entry) outdatedBytes() (bytes int) {
	// after is an intermediate state if a newer entry follows. In a resync it is
	// the same object as before, and takes no further memory.
	if e.newer != nil && e.after != e.before {
		bytes += objectSize(e.after)
	}

	// The object of a DELETED event is a copy that only this entry holds.
	if e.older != nil && e.isFinal {
		bytes += objectSize(e.last)
	}
	return bytes
}

// objectSize estimates the memory of an object, which may be nil.
func objectSize(o *wire.Object) int {
	switch {
	case o == nil:
		return 0
	case o.View() != nil: // it has its fields both as bytes and decoded
		return 2 * o.Size()
	}
	return o.Size()
}

// pop removes and returns the first event or mark. It returns false if the list
// is empty.
func (l *eventList) pop() (Event, bool) {
	switch e := l.head.next; {
	case e == &l.head:
		return Event{}, false
	case e.isMark:
		e.unlink()
		mark := Event{Type: Mark, Reached: l.reached[0], Overflow: l.overflow}
		l.reached = l.reached[1:]
		l.overflow = false
		return mark, true
	default:
		return l.popEvent(e), true
	}
}

// popEvent returns the event of e, which is the first entry, and removes e. If
// the UID has changed, e stands for two events. popEvent then returns the
// Deleted event, and leaves e in the list for the Added event.
func (l *eventList) popEvent(e *entry) Event {
	event := Event{Key: e.key(), Cause: e.cause, Merged: int(e.merged), Received: e.received}
	switch {
	case e.before == nil:
		event.Type = watch.EventAdded
		event.New = e.after
	case e.after == nil:
		event.setDeleted(e)
	case e.isSuccessor(e.after):
		event.setDeleted(e)
		event.Merged = 0 // the Added event reports them

		// The entry stays at the front. Without an earlier state, the next pop turns
		// it into the Added event.
		e.before = nil
		e.last = nil
		e.isFinal = false
		return event
	default:
		event.Type = watch.EventModified
		event.Old = e.before
		event.New = e.after
	}

	l.removeEntry(e, event.Key)
	return event
}

// setDeleted makes e the Deleted event for the object that an entry began with.
func (e *Event) setDeleted(from *entry) {
	e.Type = watch.EventDeleted
	e.Old = from.last
	e.FinalStateUnknown = !from.isFinal
}

// link puts an entry at the end of the ring.
func (l *eventList) link(e *entry) {
	e.prev = l.head.prev
	e.next = &l.head
	e.prev.next = e
	e.next.prev = e
}

// unlink removes an entry from the ring.
func (e *entry) unlink() {
	e.prev.next = e.next
	e.next.prev = e.prev
}

// removeEntry removes an entry from the ring, and from the entries of its key k.
func (l *eventList) removeEntry(e *entry, k watch.Key) {
	e.unlink()
	l.length--

	if e.older != nil {
		e.older.newer = e.newer
	}
	switch {
	case e.newer != nil:
		e.newer.older = e.older
	case e.older != nil:
		l.newest[k] = e.older
	default:
		delete(l.newest, k)
	}

	l.outdated -= int(e.counted)
	l.recount(e.older)
	l.recount(e.newer)

	// A Go map never becomes smaller, so replace it after a burst.
	if len(l.newest) == 0 && l.peak > shrinkAbove {
		l.newest = map[watch.Key]*entry{}
		l.peak = 0
	}
}
