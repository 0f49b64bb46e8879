package wire

import (
	"fmt"
	"io"
)

// maxDepth is the nesting limit of JSON values, as in encoding/json and so in the
// API server. It counts from the object, without the list or event around it.
const maxDepth = 10_000

var tooDeepMessage = fmt.Sprintf("JSON nests deeper than %d", maxDepth)

// scanner reads JSON text and checks its grammar, without decoding it. The
// readers of this package use it to find where an object ends, and to pick out
// its metadata. This file has the methods that move through objects and arrays.
//
// If src is nil, buf holds the complete text. Otherwise the text comes from a
// stream, and buf holds what has arrived of it, from the current value on.
//
// Methods that consume text return false and set err if it is malformed. An
// object is read like this:
//
//	s.enterObjectOrArray()
//	for key, ok := s.nextMember(atStart); ok; key, ok = s.nextMember(afterValue) {
//		// Consume the value, if only by s.skipValue().
//	}
//	return s.err
type scanner struct {
	buf   []byte
	pos   int   // of the next byte in buf
	base  int64 // offset of buf[0] in the stream or object
	depth int   // the number of open objects and arrays
	err   error // once set, it is never cleared

	// These are set only for a stream: see jsonstream.go.
	src          *streamWindow
	limit        int  // the size limit of one value
	exceedsLimit bool // the current value is over the limit; its bytes are dropped

	// inFrameObject is set while scanFrameObject consumes the object of a list
	// item or a watch event. A value that is nested deeper than maxDepth then
	// sets depthErr instead of err, so that only this object is lost, and the
	// stream can go on.
	inFrameObject bool
	depthErr      error

	// objectBits tells skipValue which bracket closes each container that it
	// has entered. Bit n is set if the container at depth n is an object, and
	// clear if it is an array.
	objectBits [maxDepth/64 + 1]uint64
}

// stringSpan is a string in scanner.buf, without its quotes.
type stringSpan struct {
	start, end int
	escaped    bool // it contains a backslash
}

// seekToken skips white space and returns the next byte without consuming it.
// If the text ends first, it sets err and returns 0.
func (s *scanner) seekToken() byte {
	for {
		for ; s.pos < len(s.buf); s.pos++ {
			switch c := s.buf[s.pos]; c {
			case ' ', '\t', '\n', '\r':
			default:
				return c
			}
		}
		if !s.readMore() {
			return 0
		}
	}
}

// skipSpace moves to the next token. It sets err if there is none.
func (s *scanner) skipSpace() { s.seekToken() }

// peek returns the next byte without consuming it. At the end of the text, it
// sets err and returns 0.
func (s *scanner) peek() byte {
	if s.pos < len(s.buf) || s.readMore() {
		return s.buf[s.pos]
	}
	return 0
}

// readMore reads bytes after the end of buf. It returns false and sets err if
// there are none.
func (s *scanner) readMore() bool {
	switch {
	case s.err != nil:
		return false
	case s.src == nil:
		return s.fail("JSON text ends inside a value", io.ErrUnexpectedEOF)
	}
	return s.fillBuffer()
}

// fail sets err, unless it is set, and returns false.
func (s *scanner) fail(what string, cause error) bool {
	if s.err == nil {
		s.err = &Error{
			Offset: s.base + int64(s.pos),
			What:   what,

			// In a stream, a syntax error hides where the next object begins.
			Object: s.src == nil,
			Err:    cause,
		}
	}
	return false
}

// failUnexpected fails because the current byte is not allowed here. want
// describes what is allowed. Like fail, it keeps an earlier error and returns
// false.
func (s *scanner) failUnexpected(want string) bool {
	if s.err != nil {
		return false
	}

	// At the end of the text, peek sets an error of its own.
	if c := s.peek(); s.err == nil {
		return s.fail(fmt.Sprintf("JSON has %q instead of %s", c, want), nil)
	}
	return false
}

// enterObjectOrArray consumes the bracket that begins an object or an array.
// The caller must have checked that the current byte is one. It fails if the
// nesting exceeds maxDepth.
func (s *scanner) enterObjectOrArray() bool {
	s.depth++
	if s.depth > maxDepth {
		return s.fail(tooDeepMessage, nil)
	}
	s.pos++
	return true
}

// leaveObjectOrArray consumes the bracket that ends an object or an array.
func (s *scanner) leaveObjectOrArray() {
	s.depth--
	s.pos++
}

// place tells nextMember and nextElement where the scanner is in its container.
type place uint8

const (
	atStart    place = iota // right after the opening bracket
	afterValue              // before a comma or the closing bracket
)

// nextMember moves to the next value of the current object: it consumes the
// comma (unless at is atStart), the key and the colon. At the end of the object
// it consumes the bracket and returns false. It also returns false after an
// error, so the caller must check err after its loop.
func (s *scanner) nextMember(at place) (key stringSpan, ok bool) {
	if !s.advanceToKey(at) {
		return key, false
	}
	key, ok = s.scanString()
	return key, ok && s.consumeColon()
}

// advanceToKey is the part of nextMember before the key.
func (s *scanner) advanceToKey(at place) bool {
	switch c := s.seekToken(); {
	case c == '}':
		s.leaveObjectOrArray()
		return false
	case at == atStart:
		// No comma precedes the first member.
	case c == ',':
		s.pos++
	default:
		return s.failUnexpected("',' or '}'")
	}
	return s.seekToken() == '"' || s.failUnexpected("a key")
}

// consumeColon is the part of nextMember after the key.
func (s *scanner) consumeColon() bool {
	if s.seekToken() != ':' {
		return s.failUnexpected("':'")
	}

	s.pos++
	s.skipSpace()
	return s.err == nil
}

// nextElement moves to the next element of the current array, as nextMember does.
func (s *scanner) nextElement(at place) bool {
	switch c := s.seekToken(); {
	case c == ']':
		s.leaveObjectOrArray()
		return false
	case at == atStart:
		return s.err == nil
	case c == ',':
		s.pos++
		s.skipSpace()
		return s.err == nil
	}
	return s.failUnexpected("',' or ']'")
}
