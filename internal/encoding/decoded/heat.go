package decoded

import (
	"time"
	"weak"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// A decoded value is normally freed once no reader holds it, and the next read
// has to decode the object again. This file decides which objects are hot: they
// are read so often that Values keeps their decoded values even while no reader
// holds them. That affects only what a read costs, and never what it returns.
//
// One version of an object becomes hot in either of two ways:
//
//   - Reads have had to decode it hotDecodings times within hotSeconds. Updates
//     do not cause that, because each brings a new version, and neither do
//     resyncs, because they are too far apart.
//   - Two lists of at least longList objects have returned it within
//     longListSeconds. A list of that length is too slow to decode each time. One
//     list is not enough, because most programs list everything once when they
//     start.
//
// A sweep runs every sweepInterval, and drops the values that no list has
// returned since the previous sweep. A value that reads have just made hot
// survives the next sweep. Gets do not keep an object hot, because the Gets of
// each resync would then keep every object that has ever been hot. If an object
// is still read often after its value was dropped, it soon becomes hot again.
const (
	hotDecodings = 3
	hotSeconds   = 10

	longList        = 256
	longListSeconds = 120

	sweepInterval = time.Minute
)

// NoList is the listLength of a read that is a Get.
const NoList = 0

// heat records the recent reads of one version of an object. There may be one for
// each stored object, so its times are in Unix seconds to save space.
type heat struct {
	lastLongList  uint32 // when a long list last returned the object
	firstDecoding uint32 // when the current period of hotSeconds began
	decodings     uint8  // since firstDecoding

	// isIdle is set by each sweep that keeps the value, and cleared when a list
	// returns the value. The next sweep drops the value if it is still set.
	isIdle bool
}

// noteRead counts a read of a value that is not kept, and returns true if that
// makes the object hot.
func (h *heat) noteRead(listLength int, wasDecoded bool, at time.Time) (isHot bool) {
	now := uint32(at.Unix())

	if listLength >= longList {
		// Before the first long list, lastLongList is 0, which is long ago.
		isHot = now-h.lastLongList <= longListSeconds
		h.lastLongList = now
	}

	if wasDecoded {
		if now-h.firstDecoding > hotSeconds {
			h.firstDecoding = now
			h.decodings = 0
		}
		h.decodings++
	}
	return isHot || h.decodings >= hotDecodings
}

// isRecent reports whether an earlier read could still help to make the object hot.
func (h *heat) isRecent(at time.Time) bool {
	now := uint32(at.Unix())
	return now-h.lastLongList <= longListSeconds || now-h.firstDecoding <= hotSeconds
}

// noteKeptRead counts a read of a value that is kept.
func (h *heat) noteKeptRead(listLength int) {
	if listLength != NoList {
		h.isIdle = false
	}
}

// PassOn is called when the version next of an object replaces the version old.
// If old is hot, next becomes hot in its place, because the lists that have
// returned old will return next too.
//
// PassOn decodes nothing. So the caller must have passed next to Share, and
// must still hold the value that Share returned.
func (v *Values) PassOn(old, next *wire.Object) {
	// The old version may stay in memory, because other objects are stored as
	// patches of it. Its decoded value must not stay with it.
	inherited, wasHot := v.stopKeeping(old)
	if !wasHot {
		return
	}

	s := v.lockOrAddSlot(next)
	s.keep(v.valueIn(s))
	s.heat = inherited
	v.unlockAndRegister(s)
}

// stopKeeping lets go of an object's value. It returns the object's heat, and whether the
// value was kept.
//
// A pinned text stays pinned until the next sweep, for which the slot is registered. Most
// replaced versions have been freed by then, and need not be compacted again.
func (v *Values) stopKeeping(object *wire.Object) (h heat, wasHot bool) {
	s := v.lockSlot(object)
	if s == nil {
		return heat{}, false
	}
	defer s.mu.Unlock()

	h = s.heat
	wasHot = s.kept != nil
	s.kept = nil
	s.heat = heat{}
	return h, wasHot
}

// unlockAndRegister unlocks a slot. If that keeps its value or has heat, it makes sure that
// the next sweep visits it.
func (v *Values) unlockAndRegister(s *slot) {
	mustRegister := !s.isRegistered && (s.kept != nil || s.heat != heat{})
	if mustRegister {
		s.isRegistered = true
	}
	s.mu.Unlock()

	if mustRegister {
		v.sweepLater(weak.Make(s))
	}
}

// sweepLater registers slots for the next sweep, and schedules that sweep
// unless it is already due. A slot holds the value and the heat of one object.
// The caller must not have a slot locked, because v.mu is taken before slot.mu.
//
// Each decoding needs v.mu. So the caller makes the weak pointers, which is slow.
func (v *Values) sweepLater(slots ...weak.Pointer[slot]) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if len(v.toSweep) == 0 && len(slots) > 0 {
		time.AfterFunc(sweepInterval, v.sweep)
	}
	v.toSweep = append(v.toSweep, slots...)
}

// sweep stops keeping the values that have been idle since the last sweep, and
// forgets heat that is outdated. It registers the other slots for the next sweep.
// It runs on the goroutine of a timer. If no slot remains, no timer is left running.
func (v *Values) sweep() {
	v.mu.Lock()
	registered := v.toSweep
	v.toSweep = nil
	v.mu.Unlock()

	remaining := registered[:0]
	hotCount := int64(0)
	now := time.Now()
	for _, pointer := range registered {
		s := pointer.Value()
		if s == nil {
			continue
		}

		isHot, isRegistered := s.coolDown(now)
		if isHot {
			hotCount++
		}
		if isRegistered {
			remaining = append(remaining, pointer)
		} else {
			s.releaseIfUnused()
		}
	}
	v.hotCount.Store(hotCount)
	v.sweepLater(remaining...)
}

// TakeHotCount returns the number of slots that the last sweep found to be hot,
// and then 0 until the next sweep. It lets a caller warn if most objects stay
// decoded, and is cheap enough to be called for each read.
func (v *Values) TakeHotCount() int {
	// Look first, so that concurrent readers do not all write to the same word.
	if v.hotCount.Load() == 0 {
		return 0
	}
	return int(v.hotCount.Swap(0))
}

// coolDown is the work of a sweep for one slot. If the slot is idle, coolDown
// drops its value. Otherwise it marks the slot as idle, so that the next sweep
// drops the value unless a list returns it first.
func (s *slot) coolDown(now time.Time) (isHot, isRegistered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case s.kept != nil && !s.heat.isIdle:
		s.heat.isIdle = true
		return true, true
	case s.kept == nil && s.heat.isRecent(now):
		return false, true
	}

	// With its old counts, the very next read would make the object hot again.
	s.heat = heat{}
	s.letGo()
	s.isRegistered = false
	return false, false
}
