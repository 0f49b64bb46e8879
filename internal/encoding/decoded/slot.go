package decoded

import (
	"sync"
	"weak"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// slot is what one Values knows about one stored object. An object has a linked
// list of slots (see wire.Object.Decoded), because controllers that share an
// informer do not share their values.
type slot struct {
	object *wire.Object
	next   *slot // does not change once the slot is in the list

	mu sync.Mutex
	// owner is the Values that uses the slot. Once the owner has been freed or has
	// given the slot up, another Values may take it over.
	owner weak.Pointer[Values]
	slotState
}

// slotState is reset when a slot gets another owner.
type slotState struct {
	// value is the address of the decoded value, until that is freed or taken.
	value weak.Pointer[byte]
	// kept is the same value while the object is hot, and otherwise nil.
	kept any
	heat heat

	// hasPinned is set if the strings of kept, or of an earlier value of kept, serve as the
	// object's stored form. The slot is then registered, so that a sweep ends this.
	hasPinned bool

	// isRegistered is set while the owner's next sweep will visit the slot. That is
	// the case whenever it keeps its value or has heat.
	isRegistered bool

	// isUnlinked is set once the slot has left the list. A search that began earlier may
	// still find it, but must not take it over.
	isUnlinked bool

	// isShared is set once Read, Share or Peek has returned the value. Their
	// callers may hold it for any time, so Take must not give it away. It is
	// cleared when a new value is decoded.
	isShared bool
	// borrowers is the number of running calls of Borrow. Take must not give the
	// value away while there are any.
	borrowers int16
}

// keep holds the value of a locked slot, whose object has become hot.
func (s *slot) keep(value any) {
	s.kept = value
	s.hasPinned = s.hasPinned || s.object.PinText()
}

// letGo undoes keep, if that was called.
func (s *slot) letGo() {
	if s.hasPinned {
		s.object.UnpinText()
	}
	s.kept = nil
	s.hasPinned = false
}

// lockSlot returns the locked slot of an object, or nil if it has none yet.
func (v *Values) lockSlot(object *wire.Object) *slot {
	return lockFirst(object, func(s *slot) bool { return s.owner == v.self })
}

// lockFirst locks and returns the first slot of an object that matches, or
// returns nil. It calls matches with the slot locked.
func lockFirst(object *wire.Object, matches func(*slot) bool) *slot {
	s, _ := object.Decoded().Load().(*slot)
	for ; s != nil; s = s.next {
		s.mu.Lock()
		if matches(s) {
			return s
		}
		s.mu.Unlock()
	}
	return nil
}

// lockOrAddSlot is like lockSlot, but adds a slot that is missing.
func (v *Values) lockOrAddSlot(object *wire.Object) *slot {
	v.mu.Lock()
	defer v.mu.Unlock()

	// Another goroutine may have added the slot since the caller looked.
	if s := v.lockSlot(object); s != nil {
		return s
	}

	// Reuse the slot of a Values that has been freed. An object may outlive
	// many controllers, and its list would otherwise grow with each of them.
	isAbandoned := func(s *slot) bool { return s.owner.Value() == nil && !s.isUnlinked }
	if s := lockFirst(object, isAbandoned); s != nil {
		s.owner = v.self
		s.slotState = slotState{}
		return s
	}

	// Push a new slot onto the list. That takes a compare-and-swap, because
	// other Values may add their slots at the same time, and they do not hold
	// v.mu.
	s := &slot{object: object, owner: v.self}
	s.mu.Lock()
	list := object.Decoded()
	for {
		first := list.Load()
		s.next, _ = first.(*slot)
		if list.CompareAndSwap(first, s) {
			return s
		}
	}
}
