// Package chunk allocates the strings of a decoded object. A pod has more than a
// hundred of them, and a deep copy allocates none, so allocating each one would
// make decoding much slower than copying.
package chunk

import "unsafe"

// Short strings share allocations, which are called chunks. A string that the
// program keeps holds its whole chunk in memory. The string that programs keep most
// often is the object's name, which is among the first to be read. So chunks start
// at minSize bytes, and double up to maxSize.
const (
	minSize = 64
	maxSize = 512

	// MaxShort is the length of the longest string that goes into a chunk.
	MaxShort = maxSize / 4
)

// Strings makes the strings of one object. The zero value copies short strings into
// chunks, and gives each long one an allocation of its own.
type Strings struct {
	chunk []byte // only ever appended to, so its strings never change

	isSeparate bool                     // see Separate
	share      func(text []byte) string // see Sharing; may be nil
	long       int                      // see LongText
}

// Separate returns Strings that use no chunks. They are for values that stay in
// memory, and of which only some parts are kept.
func Separate() Strings { return Strings{isSeparate: true} }

// Sharing returns Strings that leave the strings above MaxShort to share. That lets the
// objects that are decoded from the same input share their text, as deep copies do.
func Sharing(share func(text []byte) string) Strings { return Strings{share: share} }

// Make returns a part of the input as a string.
func (s *Strings) Make(text []byte) string {
	switch {
	case len(text) == 0:
		return ""
	case len(text) > MaxShort:
		return s.makeLong(text)
	case len(text) > cap(s.chunk)-len(s.chunk):
		if s.isSeparate {
			return string(text)
		}

		// Growing the old chunk would copy it. The earlier strings keep it alive.
		s.chunk = make([]byte, 0, max(minSize, len(text), min(2*cap(s.chunk), maxSize)))
	}

	begin := len(s.chunk)
	s.chunk = s.chunk[:begin+len(text)]
	copy(s.chunk[begin:], text)
	return unsafe.String(&s.chunk[begin], len(text))
}

func (s *Strings) makeLong(text []byte) string {
	s.long += len(text)
	if s.share != nil {
		return s.share(text)
	}
	return string(text)
}

// LongText returns the total length of the strings so far that exceed MaxShort.
func (s *Strings) LongText() int { return s.long }
