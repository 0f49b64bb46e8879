package delta

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// eventList is the content of a FIFO. It orders and merges the events, and
// leaves locking and waiting to the FIFO.
//
// The first event of a key always gets an entry, and bound limits the further
// ones. With a bound of 1, and keys a and b:
//
//	push a 1→2    [a 1→2]
//	push a 2→3    [a 1→2] [a 2→3]
//	push a 3→4    [a 1→2] [a 2→4] [mark]
//	push b 5→6    [a 1→2] [a 2→4] [mark] [b 5→6]
//
// Each entry begins with the state at which the previous one of its key ends.
type eventList struct {
	bound int

	// head is the sentinel of a ring of all entries, in the order of arrival.
	head     entry
	length   int // the number of entries that are not marks
	outdated int // the sum of their outdatedBytes

	// newest holds the newest entry of each key.
	newest map[watch.Key]*entry
	peak   int // the largest len(newest) since the map was made

	// overflow is set if changes were merged or missed since the last mark was
	// popped. While it is set, the list contains a mark.
	overflow bool
}

// entry is a waiting event or mark.
type entry struct {
	prev, next   *entry // link all entries, in the order of arrival
	older, newer *entry // link the entries of one key

	// The change leads from before to after. nil means that there is no object.
	key           watch.Key
	before, after *wire.Object
	received      time.Time
	merged        int // the number of further changes that were merged into it
	cause         watch.Cause

	// If the object in before is gone, last is its last known state. isFinal is
	// set if that comes from a DELETED event.
	last    *wire.Object
	isFinal bool

	// A mark uses only these fields and the ring: see FIFO.Mark.
	isMark  bool
	reached chan<- struct{}

	// counted is the entry's share of eventList.outdated, as of the last recount.
	counted int
}

// maxOutdated is the value of eventList.outdated from which changes are merged,
// unless the list is Unbounded. It is checked before a change is added, so it
// is not a hard limit.
const maxOutdated = 64 << 20

// shrinkAbove is the peak above which an empty eventList.newest is replaced.
const shrinkAbove = 256

func newEventList(bound int) *eventList {
	l := &eventList{bound: bound, newest: map[watch.Key]*entry{}}
	l.head.prev = &l.head
	l.head.next = &l.head
	return l
}

// push appends a change, or merges it into the newest entry of its key if the
// list is full.
func (l *eventList) push(c Change) {
	waiting := l.newest[c.Key]
	furtherEvents := l.length - len(l.newest) // those behind the first of their key
	hasRoom := furtherEvents < l.bound && l.outdated < maxOutdated

	switch {
	case waiting == nil, l.bound == Unbounded:
		l.append(c, waiting)
	case c.Cause == watch.CauseResync:
		// The waiting event has the newest state.
	case hasRoom:
		l.append(c, waiting)
	default:
		l.merge(waiting, c)
	}
}

func (l *eventList) empty() bool { return l.head.next == &l.head }

// append adds an entry. older is the newest entry of its key, or nil.
func (l *eventList) append(c Change, older *entry) {
	// No event leads from one absence to another.
	if c.Old == nil && c.New == nil {
		return
	}

	e := &entry{
		key:      c.Key,
		before:   c.Old,
		after:    c.New,
		cause:    c.Cause,
		received: c.Received,
		older:    older,
	}
	e.updateLastState(c)
	if older != nil {
		older.newer = e
		l.recount(older)
	}

	l.link(e)
	l.recount(e)
}

// merge adds a change to the waiting entry of its key.
func (l *eventList) merge(e *entry, c Change) {
	l.markMissedChanges()

	e.after = c.New
	e.cause = c.Cause
	e.received = c.Received
	e.merged++
	e.updateLastState(c)
	l.recount(e)

	// The changes may cancel each other out, such as a creation and a deletion.
	if !e.producesEvent() {
		l.unlink(e)
	}
}

// markMissedChanges makes sure that a mark will report an overflow.
func (l *eventList) markMissedChanges() {
	if !l.overflow {
		l.overflow = true
		l.link(&entry{isMark: true})
	}
}

// updateLastState updates last, the final state of the object in before.
func (e *entry) updateLastState(c Change) {
	switch {
	case e.before == nil:
		// The handler knows no object whose deletion it could be told of.
	case c.New != nil && !c.New.HasOtherUID(e.before):
		// The object still exists, or has come back.
		e.last = nil
		e.isFinal = false
	case c.Final != nil && !c.Final.HasOtherUID(e.before):
		e.last = c.Final
		e.isFinal = true
	case c.Old != nil && !c.Old.HasOtherUID(e.before):
		// The object is gone without a DELETED event, as after a relist.
		e.last = c.Old
		e.isFinal = false
	}
}

// producesEvent reports whether the entry causes an event: a change or a resync.
func (e *entry) producesEvent() bool {
	if e.cause == watch.CauseResync {
		return e.after != nil
	}
	return !sameState(e.before, e.after)
}

// sameState reports whether two states are equal.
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

	l.outdated -= e.counted
	e.counted = e.outdatedBytes()
	l.outdated += e.counted
}

// outdatedBytes returns the memory that an entry keeps only because its key has
// further entries. The newest state of a key is free, because the store has it.
// So is the state that the handler has seen last: no merge could drop it, and
// there is only one for each key. So a list or relist of any size counts
// nothing.
func (e *entry) outdatedBytes() (bytes int) {
	if e.newer != nil && e.after != e.before { // they are the same in a resync
		bytes += objectSize(e.after)
	}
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

// pop removes and returns the first event or mark.
func (l *eventList) pop() (Event, bool) {
	switch e := l.head.next; {
	case e == &l.head:
		return Event{}, false
	case e.isMark:
		l.unlink(e)
		mark := Event{Type: Mark, Reached: e.reached, Overflow: l.overflow}
		l.overflow = false
		return mark, true
	default:
		return l.popEvent(e), true
	}
}

// popEvent returns the event of the first entry. If the UID has changed, it
// returns Deleted first, and leaves the entry for Added.
func (l *eventList) popEvent(e *entry) Event {
	event := Event{Key: e.key, Cause: e.cause, Merged: e.merged, Received: e.received}
	switch {
	case e.before == nil:
		event.Type = watch.EventAdded
		event.New = e.after
	case e.after == nil:
		event.setDeleted(e)
	case e.after.HasOtherUID(e.before):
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

	l.unlink(e)
	return event
}

// setDeleted makes e the Deleted event for the object that an entry began with.
func (e *Event) setDeleted(from *entry) {
	e.Type = watch.EventDeleted
	e.Old = from.last
	e.FinalStateUnknown = !from.isFinal
}

// link puts an entry at the end of the ring. The caller sets older and newer.
func (l *eventList) link(e *entry) {
	e.prev = l.head.prev
	e.next = &l.head
	e.prev.next = e
	e.next.prev = e

	if !e.isMark {
		l.length++
		l.newest[e.key] = e
		l.peak = max(l.peak, len(l.newest))
	}
}

// unlink removes an entry from the ring, and from the entries of its key.
func (l *eventList) unlink(e *entry) {
	e.prev.next = e.next
	e.next.prev = e.prev
	if e.isMark {
		return
	}

	l.length--
	if e.older != nil {
		e.older.newer = e.newer
	}
	switch {
	case e.newer != nil:
		e.newer.older = e.older
	case e.older != nil:
		l.newest[e.key] = e.older
	default:
		delete(l.newest, e.key)
	}

	l.outdated -= e.counted
	l.recount(e.older)
	l.recount(e.newer)

	// A Go map never becomes smaller, so replace it after a burst.
	if len(l.newest) == 0 && l.peak > shrinkAbove {
		l.newest = map[watch.Key]*entry{}
		l.peak = 0
	}
}
