package delta

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// eventList is the queue without lock and signal.
//
// The first event of a key always gets an entry, and bound limits the further
// ones. With a bound of 1, and keys a and b:
//
//	push a 1→2    [a 1→2]
//	push a 2→3    [a 1→2] [a 2→3]
//	push a 3→4    [a 1→2] [a 2→4] [mark]
//	push b 5→6    [a 1→2] [a 2→4] [mark] [b 5→6]
//
// Invariants: the ring through head has every entry once, in the order of arrival.
// last[k] is the newest entry of key k. An entry's field seen equals the field now
// of the previous entry with the same key. Every entry is a mark or an event.
type eventList struct {
	bound  int
	head   entry // sentinel
	length int   // number of events
	old    int   // the sum of their outdatedBytes
	last   map[watch.Key]*entry
	peak   int // largest len(last) since the map was made
	// overflow is set if changes were merged or missed since the last mark was
	// popped. While it is set, the list contains a mark.
	overflow bool
}

// entry is a waiting event.
type entry struct {
	// prev and next link all entries, in the order of arrival.
	prev, next *entry
	// older and newer link the entries of one key.
	older, newer *entry

	key  watch.Key
	seen *wire.Object // the state that the handler has seen before this event
	now  *wire.Object // the state after it
	last *wire.Object // the last state of the object in seen, if it is deleted

	mark    bool            // see FIFO.Mark
	reached chan<- struct{} // of a mark

	received time.Time
	// merged counts the changes that were merged into the entry.
	merged int
	// counted is its share of eventList.old, as of the last recount.
	counted int
	cause   watch.Cause
	// final is set if last comes from a DELETED event.
	final bool
}

// maxOld is the limit of eventList.old. Above it changes are merged.
const maxOld = 64 << 20

func newEventList(bound int) *eventList {
	p := &eventList{bound: bound, last: map[watch.Key]*entry{}}
	p.head.prev = &p.head
	p.head.next = &p.head
	return p
}

// push appends a change, or merges it into the newest entry of its key if the
// list is full.
func (p *eventList) push(c Change) {
	waiting := p.last[c.Key]
	hasRoom := p.length-len(p.last) < p.bound && p.old < maxOld

	switch {
	case waiting == nil, p.bound == Unbounded:
		p.append(c, waiting)
	case c.Cause == watch.CauseResync:
		// The waiting event has the newest state.
	case hasRoom:
		p.append(c, waiting)
	default:
		p.merge(waiting, c)
	}
}

func (p *eventList) empty() bool { return p.head.next == &p.head }

// append adds an entry. older is the newest entry of its key, or nil.
func (p *eventList) append(c Change, older *entry) {
	if c.Old == nil && c.New == nil {
		return
	}

	e := &entry{
		key:      c.Key,
		seen:     c.Old,
		now:      c.New,
		cause:    c.Cause,
		received: c.Received,
		older:    older,
	}
	e.updateLastState(c)
	if older != nil {
		older.newer = e
		p.recount(older)
	}

	p.link(e)
	p.recount(e)
}

// merge adds a change to the waiting entry of its key.
func (p *eventList) merge(e *entry, c Change) {
	p.markMissedChanges()

	e.now = c.New
	e.cause = c.Cause
	e.received = c.Received
	e.merged++
	e.updateLastState(c)
	p.recount(e)

	// The changes may cancel each other out, such as a creation and a deletion.
	if !e.producesEvent() {
		p.unlink(e)
	}
}

// markMissedChanges makes sure that a mark will report an overflow.
func (p *eventList) markMissedChanges() {
	if !p.overflow {
		p.overflow = true
		p.link(&entry{mark: true})
	}
}

// updateLastState updates last, the final state of the object in seen.
func (e *entry) updateLastState(c Change) {
	switch {
	case e.seen == nil:
		// The handler knows no object whose deletion it could be told of.
	case c.New != nil && !c.New.HasOtherUID(e.seen):
		// The object still exists, or has come back.
		e.last = nil
		e.final = false
	case c.Final != nil && !c.Final.HasOtherUID(e.seen):
		e.last = c.Final
		e.final = true
	case c.Old != nil && !c.Old.HasOtherUID(e.seen):
		e.last = c.Old
		e.final = false
	}
}

// producesEvent reports whether the entry causes an event: a change or a resync.
func (e *entry) producesEvent() bool {
	if e.cause == watch.CauseResync {
		return e.now != nil
	}
	return !sameState(e.seen, e.now)
}

// sameState reports whether two states are equal.
func sameState(a, b *wire.Object) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Equal(b)
}

// recount brings old up to date after a change of an entry or of its neighbours.
func (p *eventList) recount(e *entry) {
	if e == nil {
		return
	}

	p.old -= e.counted
	e.counted = e.outdatedBytes()
	p.old += e.counted
}

// outdatedBytes returns the memory that an entry keeps only because its key has
// further entries. The newest state of a key is free, because the store has it.
// So is the state that the handler has seen last: no merge could drop it, and
// there is only one for each key. So a list or relist of any size counts
// nothing.
func (e *entry) outdatedBytes() (bytes int) {
	if e.newer != nil && e.now != e.seen { // they are the same in a resync
		bytes += objectSize(e.now)
	}
	if e.older != nil && e.final {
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
func (p *eventList) pop() (Event, bool) {
	switch e := p.head.next; {
	case e == &p.head:
		return Event{}, false
	case e.mark:
		p.unlink(e)
		mark := Event{Type: Mark, Reached: e.reached, Overflow: p.overflow}
		p.overflow = false
		return mark, true
	default:
		return p.popEvent(e), true
	}
}

// popEvent returns the event of the first entry. If the UID has changed, it
// returns Deleted first, and leaves the entry for Added.
func (p *eventList) popEvent(e *entry) Event {
	event := Event{Key: e.key, Cause: e.cause, Merged: e.merged, Received: e.received}
	switch {
	case e.seen == nil:
		event.Type = watch.EventAdded
		event.New = e.now
	case e.now == nil:
		event.setDeleted(e.last, e.final)
	case e.now.HasOtherUID(e.seen):
		event.setDeleted(e.last, e.final)
		event.Merged = 0
		e.seen = nil
		e.last = nil
		e.final = false
		return event
	default:
		event.Type = watch.EventModified
		event.Old = e.seen
		event.New = e.now
	}

	p.unlink(e)
	return event
}

// setDeleted makes e a Deleted event.
func (e *Event) setDeleted(last *wire.Object, final bool) {
	e.Type = watch.EventDeleted
	e.Old = last
	e.FinalStateUnknown = !final
}

// link puts an entry at the end of the ring. The caller sets older and newer.
func (p *eventList) link(e *entry) {
	e.prev = p.head.prev
	e.next = &p.head
	e.prev.next = e
	e.next.prev = e

	if !e.mark {
		p.length++
		p.last[e.key] = e
		p.peak = max(p.peak, len(p.last))
	}
}

// unlink removes an entry from the ring, and from the entries of its key.
func (p *eventList) unlink(e *entry) {
	e.prev.next = e.next
	e.next.prev = e.prev
	if e.mark {
		return
	}

	p.length--
	if e.older != nil {
		e.older.newer = e.newer
	}
	switch {
	case e.newer != nil:
		e.newer.older = e.older
	case e.older != nil:
		p.last[e.key] = e.older
	default:
		delete(p.last, e.key)
	}

	p.old -= e.counted
	p.recount(e.older)
	p.recount(e.newer)

	// A Go map never becomes smaller, so replace it after a burst.
	if len(p.last) == 0 && p.peak > 256 {
		p.last = map[watch.Key]*entry{}
		p.peak = 0
	}
}
