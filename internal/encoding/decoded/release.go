package decoded

import (
	"runtime"
	"sync"
	"weak"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// releaser gives slots up when their values have been freed. A cleanup for each value would
// cost a seventh of the CPU of a Lease's update. But most values do not survive a garbage
// collection, so one cleanup looks at all of those, and only the survivors get their own.
type releaser struct {
	mu sync.Mutex // is taken after slot.mu
	// young has the slots that have got a value since the last review. A review is scheduled
	// whenever it is not empty.
	young []*slot
}

// maxYoung is the largest stored size of an object whose slot waits for a review. The object
// survives a collection for that, even if it has been replaced, and large ones would raise the
// peak of memory.
const maxYoung = 2 << 10

// add is called for a locked slot that has got a new value, which is at address.
func (r *releaser) add(s *slot, address *byte) {
	if s.object.StoredSize() > maxYoung {
		s.releaseAfter(address)
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.young) == 0 {
		// Nothing refers to the new variable, so the next collection frees it.
		runtime.AddCleanup(new(*byte), (*releaser).review, r)
	}
	r.young = append(r.young, s)
}

// review runs after a garbage collection, and releases the young slots that have lost their value.
func (r *releaser) review() {
	r.mu.Lock()
	young := r.young
	r.young = nil
	r.mu.Unlock()

	for _, s := range young {
		s.mu.Lock()
		address := s.value.Value()
		s.mu.Unlock()

		if address == nil {
			s.releaseIfUnused()
		} else {
			s.releaseAfter(address)
		}
	}
}

// releaseAfter tries to release the slot when the value at address has been freed. The cleanup
// has only a weak pointer, because the slot may keep the value, which would then never be freed.
func (s *slot) releaseAfter(address *byte) {
	runtime.AddCleanup(address, func(pointer weak.Pointer[slot]) {
		if s := pointer.Value(); s != nil {
			s.releaseIfUnused()
		}
	}, weak.Make(s))
}

// releaseIfUnused gives up a slot that has neither a value nor heat. Most objects are in
// that state most of the time, and their slots would add a tenth to the size of a store.
func (s *slot) releaseIfUnused() {
	s.mu.Lock()
	isUnused := !s.isRegistered && s.borrowers == 0 && s.value.Value() == nil
	if isUnused {
		s.owner = weak.Pointer[Values]{}
	}
	s.mu.Unlock()

	// Only the first slot can leave the list. One behind it follows when that has gone.
	for isUnused && unlinkFirst(s.object) {
	}
}

// unlinkFirst removes the first slot of an object and returns true, if that slot has been
// given up.
func unlinkFirst(object *wire.Object) bool {
	first, _ := object.Decoded().Load().(*slot)
	if first == nil {
		return false
	}

	first.mu.Lock()
	defer first.mu.Unlock()
	isGivenUp := first.owner == weak.Pointer[Values]{}
	if !isGivenUp || !object.Decoded().CompareAndSwap(first, first.next) {
		return false
	}
	first.isUnlinked = true
	return true
}
