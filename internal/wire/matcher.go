package wire

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

const (
	// minMatch is the length of the shortest match: one word of 8 bytes.
	minMatch = 8
	// stride is the distance between the words that are looked up in the table. A match is
	// then extended to both sides.
	stride = 4
	// probes is the number of words that promises looks up.
	probes = 24
	// horizon is how far nextMatch compares word by word before it uses the table.
	horizon = 80
	// maxShift is the largest distance from the expected place that the method
	// findNearby searches.
	maxShift = 4
)

// deltaEncoder finds common parts of raw and a base. It may miss some. It is for one goroutine.
type deltaEncoder struct {
	patchWriter
	base []byte

	// table maps the hash of a word to the word's position in indexed, plus one. 0
	// means none.
	table   []uint32
	shift   uint
	indexed []byte // the base of the table
}

// makePatch returns a patch that makes raw from base. It is valid until the next call.
func (m *deltaEncoder) makePatch(raw []byte, base string) []byte {
	m.base = unsafeBytes(base)
	m.reset(raw)
	if len(base) >= minMatch {
		m.findMatches()
	}
	m.finish()
	return m.out
}

// looksSimilar reports whether a sample of raw has something in common with the base. Most config
// maps do not, and a full search would take long.
func (m *deltaEncoder) looksSimilar(raw []byte, base string) bool {
	if m.base = unsafeBytes(base); len(base) < minMatch || len(raw) < probes*minMatch {
		return true
	}
	if !m.isIndexed() {
		m.indexBase()
	}
	m.raw = raw
	for i := range probes {
		lo := i * (len(raw) - minMatch) / (probes - 1)
		if _, _, ok := m.findAnywhere(lo, lo+minMatch); ok {
			return true
		}
	}
	return false
}

// findMatches finds matches for raw.
func (m *deltaEncoder) findMatches() {
	for lo, hi := 0, len(m.raw); hi-lo >= minMatch; {
		start, at, ok := m.nextMatch(lo, hi)
		if !ok {
			return
		}
		for start > lo && at > 0 && m.raw[start-1] == m.base[at-1] {
			start--
			at--
		}
		n := commonPrefix(m.raw[start:hi], m.base[at:])
		m.writeMatch(start, n, at)
		lo = start + n
	}
}

// nextMatch finds the next word of raw[lo:hi] in the base: at the expected place, near it, or
// anywhere. The last needs the table, which takes long to make.
func (m *deltaEncoder) nextMatch(lo, hi int) (start, at int, ok bool) {
	moved := m.expected - m.literal
	near := min(hi, lo+horizon+minMatch)
	if start, ok = m.findAligned(lo, near, moved); ok {
		return start, start + moved, true
	}
	if !m.isIndexed() {
		if start, moved, ok = m.findNearby(lo, near, moved); ok {
			return start, start + moved, true
		}
		m.indexBase()
	}
	return m.findAnywhere(lo, hi)
}

// findAnywhere finds the first word of raw[lo:hi] in the table.
func (m *deltaEncoder) findAnywhere(lo, hi int) (start, at int, ok bool) {
	for start := lo; start <= hi-minMatch; start += stride {
		w := loadWord(m.raw[start:])
		if at := int(m.table[m.hash(w)]) - 1; at >= 0 && w == loadWord(m.base[at:]) {
			return start, at, true
		}
	}
	return 0, 0, false
}

// findNearby finds the first word of raw[lo:hi] that is also near its expected place
// in the base. The expected place is moved bytes later. It returns the word's
// start and the actual distance.
func (m *deltaEncoder) findNearby(lo, hi, moved int) (start, by int, ok bool) {
	for shift := 1; shift <= maxShift && !ok; shift++ {
		if start, ok = m.findAligned(lo, hi, moved+shift); ok {
			by = moved + shift
			hi = start + minMatch - 1 // only a nearer one is better
		}
		if found, nearer := m.findAligned(lo, hi, moved-shift); nearer {
			start, by, ok = found, moved-shift, true
		}
	}
	return start, by, ok
}

// findAligned finds the first word of raw[lo:hi] that is also in the base, moved bytes
// later.
func (m *deltaEncoder) findAligned(lo, hi, moved int) (start int, ok bool) {
	lo, hi = max(lo, -moved), min(hi, len(m.base)-moved)
	if hi-lo < minMatch {
		return 0, false
	}
	raw, base := m.raw[lo:hi], m.base[lo+moved:hi+moved]
	for i := 0; i+minMatch <= len(raw) && i+minMatch <= len(base); {
		diff := loadWord(raw[i:]) ^ loadWord(base[i:])
		if diff == 0 {
			return lo + i, true
		}
		i += minMatch - bits.LeadingZeros64(diff)/8 // after the last different byte
	}
	return 0, false
}

func (m *deltaEncoder) isIndexed() bool {
	return len(m.indexed) == len(m.base) && unsafe.SliceData(m.indexed) == unsafe.SliceData(m.base)
}

// indexBase makes the table for the base.
func (m *deltaEncoder) indexBase() {
	size := max(bits.Len(uint(len(m.base)))+1, 4)
	m.shift = uint(64 - size)
	if cap(m.table) < 1<<size || cap(m.table) > keepBuffer {
		m.table = make([]uint32, 1<<size)
	}
	m.table = m.table[:1<<size]
	clear(m.table)
	for at := len(m.base) - minMatch; at >= 0; at-- {
		m.table[m.hash(loadWord(m.base[at:]))] = uint32(at + 1)
	}
	m.indexed = m.base
}

func (m *deltaEncoder) hash(word uint64) uint64 { return word * 0x9E3779B97F4A7C15 >> m.shift }

func loadWord(b []byte) uint64 { return binary.LittleEndian.Uint64(b) }

// commonPrefix returns the number of equal first bytes.
func commonPrefix(a, b []byte) int {
	n := min(len(a), len(b))
	a, b = a[:n], b[:n]
	for i := commonBlockPrefixLen(a, b); i < n; i++ {
		if n-i >= 8 {
			diff := loadWord(a[i:]) ^ loadWord(b[i:])
			if diff != 0 {
				return i + bits.TrailingZeros64(diff)/8
			}
			i += 7
		} else if a[i] != b[i] {
			return i
		}
	}
	return n
}

// commonBlockPrefixLen returns the number of equal first bytes in blocks of 32.
func commonBlockPrefixLen(a, b []byte) int {
	n := min(len(a), len(b)) &^ 31
	for i := 0; i < n; i += 32 {
		x, y := a[i:i+32:i+32], b[i:i+32:i+32]
		if (loadWord(x[0:8])^loadWord(y[0:8]))|(loadWord(x[8:16])^loadWord(y[8:16]))|
			(loadWord(x[16:24])^loadWord(y[16:24]))|(loadWord(x[24:32])^loadWord(y[24:32])) != 0 {
			return i
		}
	}
	return n
}
