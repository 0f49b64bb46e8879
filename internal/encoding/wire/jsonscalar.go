package wire

import (
	"encoding/binary"
	"math/bits"
)

// This file has the methods of scanner that consume the scalars of JSON:
// strings, numbers, true, false and null. They check the text against the
// grammar of RFC 8259, but convert nothing. jsontext.go unquotes the few
// strings that are needed. Each scan method starts at the first byte of its
// value. If the value is malformed, it sets scanner.err and returns false.

// scanScalar consumes a string, number, true, false or null that begins with c.
func (s *scanner) scanScalar(c byte) bool {
	switch {
	case c == '"':
		_, ok := s.scanString()
		return ok
	case c == '-' || '0' <= c && c <= '9':
		_, ok := s.scanNumber()
		return ok
	case c == 't':
		return s.scanLiteral("true")
	case c == 'f':
		return s.scanLiteral("false")
	case c == 'n':
		return s.scanLiteral("null")
	}
	return s.failUnexpected("a value")
}

// scanLiteral consumes the given word.
func (s *scanner) scanLiteral(word string) bool {
	for i := range len(word) {
		if s.peek() != word[i] {
			return s.failUnexpected(word)
		}
		s.pos++
	}
	return true
}

// scanNumber consumes a number: -?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?
func (s *scanner) scanNumber() (text stringSpan, ok bool) {
	text.start = s.pos
	if s.peek() == '-' {
		s.pos++
	}

	// The integer part has no leading zeros.
	if s.peek() == '0' {
		s.pos++
	} else if !s.scanDigits() {
		return text, false
	}

	// The fraction and the exponent are both optional.
	if s.peekAfterDigit() == '.' {
		s.pos++
		if !s.scanDigits() {
			return text, false
		}
	}
	if c := s.peekAfterDigit(); c == 'e' || c == 'E' {
		s.pos++
		if c := s.peek(); c == '+' || c == '-' {
			s.pos++
		}
		if !s.scanDigits() {
			return text, false
		}
	}

	text.end = s.pos
	return text, s.err == nil
}

// scanDigits consumes one or more digits.
func (s *scanner) scanDigits() bool {
	if c := s.peek(); c < '0' || c > '9' {
		return s.failUnexpected("a digit")
	}
	for c := s.peek(); '0' <= c && c <= '9'; c = s.peekAfterDigit() {
		s.pos++
	}
	return true
}

// peekAfterDigit is like peek, but does not fail at the end of a complete text,
// because a number may end there.
func (s *scanner) peekAfterDigit() byte {
	if s.src == nil && s.pos == len(s.buf) {
		return 0
	}
	return s.peek()
}

// scanString consumes a string and returns the position of its content.
func (s *scanner) scanString() (text stringSpan, ok bool) {
	s.pos++ // the quote
	text.start = s.pos

	for {
		// If this reaches the end of the buffer, peek reads on. It may then
		// return an ordinary character, which the next round consumes.
		s.pos += plainPrefixLen(s.buf[s.pos:])
		switch c := s.peek(); {
		case c == '"':
			text.end = s.pos
			s.pos++
			return text, true
		case c == '\\':
			text.escaped = true
			if !s.scanEscape() {
				return text, false
			}
		case s.err != nil:
			return text, false
		case c < ' ':
			return text, s.failUnexpected("a character of a string")
		}
	}
}

// scanEscape consumes an escape sequence.
func (s *scanner) scanEscape() bool {
	s.pos++ // the backslash
	switch c := s.peek(); c {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		s.pos++
		return true
	case 'u':
		s.pos++
		for range 4 {
			if hexDigitValue(s.peek()) < 0 {
				return s.failUnexpected("a hexadecimal digit")
			}
			s.pos++
		}
		return true
	}
	return s.failUnexpected("an escape")
}

// plainPrefixLen returns the index of the first quote, backslash or control
// character in b, or len(b) if there is none. It tests eight bytes at a time.
func plainPrefixLen(b []byte) int {
	i := 0
	for ; i+8 <= len(b); i += 8 {
		if found := specialByteMask(binary.LittleEndian.Uint64(b[i:])); found != 0 {
			return i + bits.TrailingZeros64(found)/8
		}
	}
	for ; i < len(b); i++ {
		if c := b[i]; c == '"' || c == '\\' || c < ' ' {
			return i
		}
	}
	return i
}

// specialByteMask tests eight bytes at once for a quote, a backslash or a
// control character. x holds the bytes in little-endian order. The result is 0
// if there is no such byte. Otherwise its lowest set bit is the high bit of the
// first such byte, and the bits above that have no meaning. For the text
// `web","ui`, that is bit 31, in byte 3.
func specialByteMask(x uint64) uint64 {
	const ones, highs = 0x0101010101010101, 0x8080808080808080

	// For a byte c, (c-n)&^c has its high bit set if c < n. That finds the
	// control characters directly. To find a quote or a backslash, the XOR
	// first turns it into 0, which is the only byte below 1. A subtraction
	// borrows from the next byte only at a match, so it cannot disturb the
	// bytes up to the first match.
	quote := x ^ ('"' * ones)
	backslash := x ^ ('\\' * ones)
	return (((x - ' '*ones) &^ x) | // a control character
		((quote - ones) &^ quote) | // a quote
		((backslash - ones) &^ backslash)) & highs // a backslash
}
