package decoded

import (
	"reflect"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
	"weak"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// Values shares the decoded values of one kind in one Go type.
//
// A stored object has a weak pointer to its value. So as long as anybody holds
// the value, everybody gets that same one, and otherwise the garbage collector
// frees it. In addition, the value is kept while the object is hot, which means
// that it is read often: see heat.go.
//
// Values is safe for concurrent use. Its objects must not be borrowed from a
// wire reader.
type Values struct {
	pointer reflect.Type         // the type of the values
	self    weak.Pointer[Values] // identifies its slots, which must not keep it alive

	// hotCount is set by each sweep, and cleared by TakeHotCount.
	hotCount atomic.Int64

	// mu is taken before slot.mu. It also serializes lockOrAddSlot.
	mu sync.Mutex
	// kept lists the slots that keep their value. A sweep is due unless it is
	// empty. Its pointers are weak, so an outdated object is freed at once.
	kept []weak.Pointer[slot]
}

// NewValues returns the Values for a pointer type.
func NewValues(pointer reflect.Type) *Values {
	v := &Values{pointer: pointer}
	v.self = weak.Make(v)
	return v
}

// slot is what one Values knows of one stored object. The object has a list of
// them, because controllers that share an informer do not share their values.
type slot struct {
	next *slot // does not change once the slot is in the list

	mu    sync.Mutex
	owner weak.Pointer[Values] // once it is freed, another may reuse the slot
	slotState
}

// slotState is reset when a slot gets another owner.
type slotState struct {
	// value is the address of the decoded value, until that is freed or taken.
	value weak.Pointer[byte]
	// kept is the same value while the object is hot, and otherwise nil.
	kept any
	heat heat

	// Take may give the value away only if both of these are zero.
	isShared  bool  // a caller of Read, Share or Peek may still have it
	borrowers int16 // the calls of Borrow that are running
}

// DecodeFunc returns a new value for an object. Unless it fails, that must be a
// non-nil pointer of the type that NewValues was given. It is called without a
// lock, possibly by several goroutines for the same object.
type DecodeFunc func(*wire.Object) (any, error)

// Read returns the shared value of an object to a reader, and keeps it if the
// object is hot. listLength is the number of objects that the reader gets, or
// NoList. The error is that of decode.
func (v *Values) Read(object *wire.Object, listLength int, decode DecodeFunc) (any, error) {
	s, value, wasDecoded, err := v.lockWithValue(object, decode)
	if err != nil {
		return nil, err
	}
	s.isShared = true
	becomesHot := s.noteRead(value, listLength, wasDecoded)
	s.mu.Unlock()

	// This takes v.mu, which must not be taken while a slot is locked.
	if becomesHot {
		v.sweepLater(s)
	}
	return value, nil
}

// noteRead counts a read of a locked slot's value. If that makes the object hot,
// it keeps the value and returns true.
func (s *slot) noteRead(value any, listLength int, wasDecoded bool) (becomesHot bool) {
	if s.kept != nil {
		s.heat.noteKeptRead(listLength)
		return false
	}

	becomesHot = s.heat.noteRead(listLength, wasDecoded, time.Now())
	if becomesHot {
		s.kept = value
	}
	return becomesHot
}

// Share is like Read for a handler or an index function. It never makes an
// object hot.
func (v *Values) Share(object *wire.Object, decode DecodeFunc) (any, error) {
	s, value, _, err := v.lockWithValue(object, decode)
	if err != nil {
		return nil, err
	}
	defer s.mu.Unlock()

	s.isShared = true
	return value, nil
}

// Borrow is like Share, but the value is valid only during the call of use. So
// Take may give it away afterwards.
func (v *Values) Borrow(object *wire.Object, decode DecodeFunc, use func(any) error) error {
	s, value, _, err := v.lockWithValue(object, decode)
	if err != nil {
		return err
	}
	s.borrowers++
	s.mu.Unlock()

	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.borrowers--
		runtime.KeepAlive(v) // until then, the slot must not get another owner
	}()
	return use(value)
}

// Peek is like Share, but returns nil instead of decoding.
func (v *Values) Peek(object *wire.Object) any {
	s := v.lockSlot(object)
	if s == nil {
		return nil
	}
	defer s.mu.Unlock()

	s.isShared = true
	return v.valueIn(s)
}

// Take removes and returns an object's value, which the caller may then modify.
// It returns nil if there is none, or if anybody else may still hold it.
func (v *Values) Take(object *wire.Object) any {
	s := v.lockSlot(object)
	if s == nil {
		return nil
	}
	defer s.mu.Unlock()
	if s.isShared || s.borrowers > 0 {
		return nil
	}

	value := v.valueIn(s)

	// The caller will modify the value, so later readers must decode their own.
	// s.kept is nil already, because only a shared value is kept.
	s.value = weak.Pointer[byte]{}
	return value
}

// lockWithValue returns the locked slot of an object and its value, which it
// decodes if necessary. After an error nothing is locked.
func (v *Values) lockWithValue(
	object *wire.Object, decode DecodeFunc,
) (s *slot, value any, wasDecoded bool, err error) {
	s = v.lockSlot(object)
	if s == nil {
		s = v.lockOrAddSlot(object)
	}
	if value := v.valueIn(s); value != nil {
		return s, value, false, nil
	}

	// Decoding may call the user's code, so it runs without the lock. If several
	// goroutines decode at once, all of them get the first result.
	s.mu.Unlock()
	value, err = decode(object)
	if err != nil {
		return nil, nil, false, err
	}
	s.mu.Lock()
	if first := v.valueIn(s); first != nil {
		return s, first, false, nil
	}

	// Any earlier value was freed or taken, and nobody has seen this one yet. So
	// it is not shared, even if the earlier one was.
	s.value = weak.Make((*byte)(reflect.ValueOf(value).UnsafePointer()))
	s.isShared = false
	return s, value, true, nil
}

// valueIn returns the value of a locked slot, or nil.
func (v *Values) valueIn(s *slot) any {
	if s.kept != nil {
		return s.kept
	}
	address := s.value.Value()
	if address == nil {
		return nil
	}

	// The type of a weak pointer is fixed at compile time, but that of the values
	// is known only at run time.
	return reflect.NewAt(v.pointer.Elem(), unsafe.Pointer(address)).Interface()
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

	// An object may outlive many controllers, and must not keep a slot for each.
	isAbandoned := func(s *slot) bool { return s.owner.Value() == nil }
	if s := lockFirst(object, isAbandoned); s != nil {
		s.owner = v.self
		s.slotState = slotState{}
		return s
	}

	// v.mu does not keep other Values from adding their slots to the same list.
	s := &slot{owner: v.self}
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
