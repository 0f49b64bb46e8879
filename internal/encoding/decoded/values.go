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

// Values lets the readers of stored objects share the decoded values of one
// kind in one Go type.
//
// A decoded object has a slot with a weak pointer to its value. As long as
// anybody holds the value, all readers get that same value. Once nobody does,
// the garbage collector frees it, and the next reader decodes the object again.
// The exception is a hot object, which is read so often that the slot keeps its
// value alive: see heat.go.
//
// Values is safe for concurrent use. The objects that are passed to it must not
// point into the buffer of a wire reader: see wire.Object.Clone.
type Values struct {
	pointerType reflect.Type // the type of the values, such as *corev1.Pod

	// self marks the slots that belong to this Values. It is weak because the
	// objects of a shared informer may outlive the Values, and their slots must
	// not keep it alive.
	self weak.Pointer[Values]

	// hotCount is set by each sweep, and cleared by TakeHotCount.
	hotCount atomic.Int64

	releaser releaser

	// mu is taken before slot.mu. It also serializes lockOrAddSlot.
	mu sync.Mutex
	// toSweep lists the slots that the next sweep will visit, which are those
	// that keep their value or have heat. A sweep is scheduled whenever it is not empty. Its
	// pointers are weak, so the value of a replaced object can be freed without
	// waiting for the sweep.
	toSweep []weak.Pointer[slot]
}

// NewValues returns the Values for a pointer type.
func NewValues(pointerType reflect.Type) *Values {
	v := &Values{pointerType: pointerType}
	v.self = weak.Make(v)
	return v
}

// DecodeFunc returns a new value for an object. Unless it fails, that must be a
// non-nil pointer of the type that NewValues was given. It is called without a
// lock, possibly by several goroutines for the same object.
type DecodeFunc func(*wire.Object) (any, error)

// Read returns the shared value of an object for a Get or a List, and keeps the
// value if this read makes the object hot. listLength is the number of objects
// that the List returns, or NoList for a Get. The error is that of decode.
func (v *Values) Read(object *wire.Object, listLength int, decode DecodeFunc) (any, error) {
	s, value, wasDecoded, err := v.lockWithValue(object, decode)
	if err != nil {
		return nil, err
	}
	s.isShared = true
	s.noteRead(value, listLength, wasDecoded)
	v.unlockAndRegister(s)
	return value, nil
}

// noteRead counts a read of a locked slot's value. If that makes the object hot,
// it keeps the value.
func (s *slot) noteRead(value any, listLength int, wasDecoded bool) {
	if s.kept != nil {
		s.heat.noteKeptRead(listLength)
	} else if s.heat.noteRead(listLength, wasDecoded, time.Now()) {
		s.keep(value)
	}
}

// Share is like Read for a handler or an index function. These see every
// version of every object, so their reads do not count towards making an object
// hot.
func (v *Values) Share(object *wire.Object, decode DecodeFunc) (any, error) {
	s, value, _, err := v.lockWithValue(object, decode)
	if err != nil {
		return nil, err
	}
	defer s.mu.Unlock()

	s.isShared = true
	return value, nil
}

// Borrow calls use with the shared value of an object, and returns the error of
// decode or of use. Unlike with Share, the value is valid only during the call,
// so Take may give it away afterwards.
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

		// If v were freed during the call of use, another Values could take the
		// slot over and reset the count that is decremented here.
		runtime.KeepAlive(v)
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
	if s := v.lockSlot(object); s != nil {
		if value := v.valueIn(s); value != nil {
			return s, value, false, nil
		}
		s.mu.Unlock()
	}

	// Decoding may call the user's code, so it runs without the lock. If
	// several goroutines decode at once, the first to finish stores its value,
	// and the others return that value instead of their own.
	value, err = decode(object)
	if err != nil {
		return nil, nil, false, err
	}
	s = v.lockOrAddSlot(object)
	if first := v.valueIn(s); first != nil {
		return s, first, false, nil
	}

	// Any earlier value was freed or taken, and nobody has seen this one yet. So
	// it is not shared, even if the earlier one was.
	address := (*byte)(reflect.ValueOf(value).UnsafePointer())
	s.value = weak.Make(address)
	s.isShared = false
	v.releaser.add(s, address)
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

	// The type of a weak pointer is fixed at compile time, but the type of the
	// values is known only at run time. So the slot holds a *byte, which is
	// converted back here.
	return reflect.NewAt(v.pointerType.Elem(), unsafe.Pointer(address)).Interface()
}
