package decoded

import (
	"time"
	"weak"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file decides which objects are hot: they are read so often that their
// decoded values are kept even while no reader holds them. That affects only
// what a read costs, and never what it returns.
//
// One version of an object becomes hot in either of two ways:
//
//   - Reads have had to decode it hotDecodings times within hotSeconds. Neither
//     updates nor resyncs get there, because an update brings a new version and
//     resyncs are too far apart.
//   - Two long lists have returned it within relistSeconds. Such a list is too
//     slow to decode each time. One is not enough, because most programs list
//     everything once when they start.
//
// It then stays hot for one or two sweepIntervals, and for as long as lists keep
// returning it. Gets do not prolong that, or else a resync would keep everything
// that has ever been hot. If they go on, the object soon becomes hot again.
const (
	hotDecodings = 3
	hotSeconds   = 10

	longList      = 256
	relistSeconds = 120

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
	isIdle        bool   // no list has returned the kept value since the last sweep
}

// noteRead counts a read of a value that is not kept, and returns true if that
// makes the object hot.
func (h *heat) noteRead(listLength int, wasDecoded bool, at time.Time) (isHot bool) {
	now := uint32(at.Unix())

	if listLength >= longList {
		isHot = now-h.lastLongList <= relistSeconds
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

// noteKeptRead counts a read of a value that is kept.
func (h *heat) noteKeptRead(listLength int) {
	if listLength != NoList {
		h.isIdle = false
	}
}

// PassOn keeps the value of a new version if that of the old one is kept. The
// lists that have made an object hot will return its new version too. It decodes
// nothing, so the caller must have passed next to Share, and still hold that
// value.
func (v *Values) PassOn(old, next *wire.Object) {
	// The old object may live on, because others are stored as patches of it, but
	// its value must not.
	inherited, wasHot := v.stopKeeping(old)
	if !wasHot {
		return
	}

	s := v.lockOrAddSlot(next)
	s.kept = v.valueIn(s)
	s.heat = inherited
	s.mu.Unlock()
	v.sweepLater(s)
}

// stopKeeping lets go of an object's value. It returns the object's heat, and
// whether the value was kept.
func (v *Values) stopKeeping(object *wire.Object) (h heat, wasHot bool) {
	s := v.lockSlot(object)
	if s == nil {
		return heat{}, false
	}
	defer s.mu.Unlock()

	wasHot = s.kept != nil
	s.kept = nil
	return s.heat, wasHot
}

// sweepLater registers slots that keep their values, and schedules a sweep
// unless one is already due. The caller must not hold the lock of a slot.
func (v *Values) sweepLater(slots ...*slot) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if len(v.kept) == 0 && len(slots) > 0 {
		time.AfterFunc(sweepInterval, v.sweep)
	}
	for _, s := range slots {
		v.kept = append(v.kept, weak.Make(s))
	}
}

// sweep stops keeping the values that have been idle since the last sweep.
func (v *Values) sweep() {
	v.mu.Lock()
	kept := v.kept
	v.kept = nil
	v.mu.Unlock()

	var stillHot []*slot
	for _, pointer := range kept {
		if s := pointer.Value(); s != nil && s.coolDown() {
			stillHot = append(stillHot, s)
		}
	}
	v.hotCount.Store(int64(len(stillHot)))
	v.sweepLater(stillHot...)
}

// TakeHotCount returns the number of values that the last sweep kept, and
// then 0 until the next one. It is cheap enough to be called for each read.
func (v *Values) TakeHotCount() int {
	// Look first, so that concurrent readers do not all write to the same word.
	if v.hotCount.Load() == 0 {
		return 0
	}
	return int(v.hotCount.Swap(0))
}

// coolDown lets go of the value of an idle slot. Any other slot is marked as
// idle, so that the next sweep drops its value unless a list returns it first.
func (s *slot) coolDown() (isStillHot bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.heat.isIdle {
		s.kept = nil

		// With its old counts, the very next read would make the object hot again.
		s.heat = heat{}
		return false
	}
	s.heat.isIdle = true
	return true
}
