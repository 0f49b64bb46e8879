package wire

import (
	"cmp"
	"slices"
	"unsafe"
	"weak"
)

// minSharedString returns the length from which the decoded values of an object of a size share
// a string. Many shorter ones would not be worth the 64 bytes that each takes in a Text and here.
func minSharedString(size int) int { return min(512, size/4) }

// textStrings remembers the long strings that decoders have made of one object's bytes. They
// are sorted by their position, and do not overlap.
//
// Each string has an allocation of its own, so a program that keeps one holds nothing else.
type textStrings []textString

type textString struct {
	begin, end int32 // in the object's bytes

	// first is the string's first byte. A weak pointer to that, unlike one to a variable of
	// type string, is valid while anybody holds a part of the string.
	first weak.Pointer[byte]
}

func (s *textString) size() int { return int(s.end - s.begin) }

// in returns the string, which it copies from raw unless somebody still holds it.
func (s *textString) in(raw []byte) string {
	if first := s.first.Value(); first != nil {
		return unsafe.String(first, s.size())
	}

	copied := string(raw[s.begin:s.end])
	s.first = weak.Make(unsafe.StringData(copied))
	return copied
}

// share returns a part of raw, the object's bytes, as a string.
func (t *textStrings) share(raw, part []byte) string {
	offset := uintptr(unsafe.Pointer(&part[0])) - uintptr(unsafe.Pointer(&raw[0]))
	begin := int32(offset)
	end := begin + int32(len(part))

	// Find the first string that ends after the part has begun.
	at, _ := slices.BinarySearchFunc(*t, begin+1, func(s textString, position int32) int {
		return cmp.Compare(s.end, position)
	})
	if at == len(*t) || (*t)[at].begin >= end {
		*t = slices.Insert(*t, at, textString{begin: begin, end: end})
	}

	// A decoder for another Go type may have divided the bytes differently.
	s := &(*t)[at]
	if s.begin != begin || s.end != end {
		return string(part)
	}
	return s.in(raw)
}

// size returns the total length of the strings.
func (t textStrings) size() (size int) {
	for _, s := range t {
		size += s.size()
	}
	return size
}

// heldSize is like size, but counts only the strings that are still in memory.
func (t textStrings) heldSize() (size int) {
	for _, s := range t {
		if s.first.Value() != nil {
			size += s.size()
		}
	}
	return size
}

// anyHeld returns the first byte of a string that is still in memory, or nil.
func (t textStrings) anyHeld() *byte {
	for _, s := range t {
		if first := s.first.Value(); first != nil {
			return first
		}
	}
	return nil
}

// split returns raw, the object's bytes, as the strings and the gaps between them.
func (t textStrings) split(raw []byte) *Text {
	pieces := make([]string, 0, 2*len(t))
	gaps := make([]byte, 0, len(raw)-t.size())
	copyGap := func(gap []byte) string {
		gaps = append(gaps, gap...)
		return unsafeString(gaps[len(gaps)-len(gap):])
	}

	end := int32(0)
	for at := range t {
		s := &t[at]
		pieces = append(pieces, copyGap(raw[end:s.begin]), s.in(raw))
		end = s.end
	}
	return &Text{storage{pieces: pieces, data: copyGap(raw[end:])}}
}
