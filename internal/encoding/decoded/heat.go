package decoded

import (
	"time"
	"weak"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file decides which values are kept although nobody holds them. That
// affects only what a read costs, and never what it returns.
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

// NoList is the length of the list for a read of one object.
const NoList = 0

// heat has the recent reads of one version of an object. There may be one for
// each stored object, so its times are in Unix seconds.
type heat struct {
	lastLongList  uint32
	firstDecoding uint32
	decodings     uint8 // since firstDecoding
	isIdle        bool  // no list has returned the kept value since the last sweep
}

// noteRead counts a read of a value that is not kept.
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
// lists that have made an object hot will return its new version too.
func (v *Values) PassOn(old, next *wire.Object) {
	s := v.lockSlot(old)
	if s == nil {
		return
	}
	isHot := s.kept != nil
	inherited := s.heat

	// The old object may live on as the base of others, but its value must not.
	s.kept = nil
	s.mu.Unlock()
	if !isHot {
		return
	}

	s = v.addSlot(next)
	s.kept = v.valueIn(s)
	s.heat = inherited
	s.mu.Unlock()
	v.sweepLater(s)
}

// sweepLater registers slots that keep their values.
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

// TakeHotCount returns the number of values that the last sweep has kept, and
// then 0 until the next one. It is cheap enough to be called for each read.
func (v *Values) TakeHotCount() int {
	if v.hotCount.Load() == 0 {
		return 0
	}
	return int(v.hotCount.Swap(0))
}

func (s *slot) coolDown() (isStillHot bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.heat.isIdle {
		s.kept = nil
		s.heat = heat{}
		return false
	}
	s.heat.isIdle = true
	return true
}
