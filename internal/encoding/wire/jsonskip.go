package wire

import (
	"encoding/binary"
	"math/bits"
)

// This file skips JSON values while it checks their grammar. Only the metadata
// of an object is read, so most bytes of a list or watch pass through here. The
// code does not recurse: scanner.objectBits records whether each open container
// is an object or an array.
//
// Two paths take turns. The fast path, fastSkip, handles compact JSON that is
// already in the buffer. It stops at anything else, and the general path
// (skipOrEnter and skipToNextValue) then takes one step. Only the general path
// reads from the stream and reports errors. For {"a":[1,2.5,true],"b":"x"}:
//
//	fastSkip          {"a":[1,          stops before the fraction
//	skipOrEnter       2.5
//	skipToNextValue   ,
//	fastSkip          true],"b":"x"}    stops at the floor
//
// The floor is the depth at which the skipped value began.

// skipValue consumes one value of any type. It returns false after an error.
func (s *scanner) skipValue() bool {
	floor := s.depth
	for {
		isAfterValue := s.fastSkip(floor) || s.skipOrEnter()
		if !isAfterValue {
			continue
		}

		if s.err != nil {
			return false
		}
		if !s.skipToNextValue(floor) {
			// The scanner is back at the floor, unless the text is malformed.
			return s.err == nil
		}
	}
}

// skipOrEnter consumes a scalar or an empty container, and returns true. In any
// other container, it moves to the first value and returns false. After an error
// it returns true, because only then does skipValue look at s.err.
func (s *scanner) skipOrEnter() (isAfterValue bool) {
	c := s.seekToken()
	if c != '{' && c != '[' {
		s.scanScalar(c)
		return true
	}

	// One object that is nested too deeply must not end the whole list or watch.
	if s.depth == maxDepth && s.inFrameObject {
		s.skipTooDeep()
		return true
	}

	if !s.enterObjectOrArray() {
		return true
	}
	s.recordContainerType(c)
	return !s.skipToFirstValue(c)
}

// skipTooDeep consumes an object or array that lies deeper than maxDepth, and
// sets depthErr. It only counts the brackets, and does not check that they
// match or that the commas are in place. So it needs no memory at any depth.
func (s *scanner) skipTooDeep() {
	if s.depthErr == nil {
		s.depthErr = s.valueError(tooDeepMessage)
	}

	s.pos++
	for open := 1; open > 0 && s.err == nil; {
		switch c := s.seekToken(); c {
		case '{', '[':
			open++
			s.pos++
		case '}', ']':
			open--
			s.pos++
		case ',', ':':
			s.pos++
		default:
			s.scanScalar(c)
		}
	}
}

// recordContainerType records whether the container that was just entered is an
// object or an array.
func (s *scanner) recordContainerType(opener byte) {
	word := s.depth / 64
	bit := uint64(1) << (s.depth % 64)
	if opener == '{' {
		s.objectBits[word] |= bit
	} else {
		s.objectBits[word] &^= bit
	}
}

// skipToFirstValue moves to the first value of the container that starts with c.
// It returns false if the container is empty.
func (s *scanner) skipToFirstValue(c byte) bool {
	if c == '{' {
		_, ok := s.nextMember(atStart)
		return ok
	}
	return s.nextElement(atStart)
}

// skipToNextValue moves from the end of a value to the next one, and leaves the
// containers that end on the way. It returns false at the floor or after an error.
func (s *scanner) skipToNextValue(floor int) bool {
	for s.depth > floor && s.err == nil {
		ok := false
		if s.closingBracket(s.depth) == '}' {
			_, ok = s.nextMember(afterValue)
		} else {
			ok = s.nextElement(afterValue)
		}
		if ok {
			return true
		}
	}
	return false
}

// fastSkip consumes JSON without white space and escapes, as servers write it.
// It stops at the floor, or where the general path must take over. It returns
// true if it stops after a value, and false if it stops before one.
func (s *scanner) fastSkip(floor int) (isAfterValue bool) {
	b := s.buf

	// Two bytes are needed to tell whether a container is empty.
	for s.pos+1 < len(b) {
		// Consume a scalar or an empty container, or else go one level down.
		switch c := b[s.pos]; {
		case c != '{' && c != '[':
			if !s.tryMoveTo(fastSkipScalar(b, s.pos)) {
				return false
			}
		case s.depth == maxDepth:
			// skipOrEnter reports the error.
			return false
		case b[s.pos+1] == closerOf(c):
			s.pos += 2
		case !s.tryMoveTo(fastEnter(b, s.pos)):
			return false
		default:
			// The previous case has moved to the container's first value.
			s.depth++
			s.recordContainerType(c)
			continue
		}

		// A value has ended. Leave the containers that end with it.
		for s.depth > floor && s.pos < len(b) && b[s.pos] == s.closingBracket(s.depth) {
			s.leaveObjectOrArray()
		}
		if s.depth == floor {
			return true
		}

		next := fastNextValue(b, s.pos, s.closingBracket(s.depth))
		if !s.tryMoveTo(next) {
			return true
		}
	}
	return false
}

// closerOf returns '}' for '{', and ']' for '['. Both pairs are two apart in ASCII.
func closerOf(opener byte) byte { return opener + 2 }

// tryMoveTo moves to i and returns true, unless i is giveUp.
func (s *scanner) tryMoveTo(i int) bool {
	if i < 0 {
		return false
	}
	s.pos = i
	return true
}

// closingBracket returns the closing bracket of the container at a depth.
func (s *scanner) closingBracket(depth int) byte {
	if s.objectBits[depth/64]&(1<<(depth%64)) != 0 {
		return '}'
	}
	return ']'
}

// The functions below take the position i at which something begins in b, and
// return the next position. They return giveUp, which is negative, to leave the
// text to the general path.
const giveUp = -1

// fastEnter returns the position of the first value in a container.
func fastEnter(b []byte, i int) int {
	if b[i] == '{' {
		i = fastSkipKey(b, i+1)
	} else {
		i++
	}

	// If white space or the end of the buffer follows, the container may still
	// turn out to be empty. Only the general path can tell.
	if i < 0 || i == len(b) || b[i] <= ' ' {
		return giveUp
	}
	return i
}

// fastNextValue returns the position of the next value in a container.
func fastNextValue(b []byte, i int, closing byte) int {
	switch {
	case i >= len(b) || b[i] != ',':
		return giveUp
	case closing == '}':
		return fastSkipKey(b, i+1)
	}
	return i + 1
}

// fastSkipScalar returns the position after a string, integer or word.
func fastSkipScalar(b []byte, i int) int {
	switch b[i] {
	case '"':
		return fastSkipString(b, i)
	case 't':
		return fastSkipWord(b, i, "true")
	case 'f':
		return fastSkipWord(b, i, "false")
	case 'n':
		return fastSkipWord(b, i, "null")
	}
	return fastSkipInteger(b, i)
}

// fastSkipKey returns the position after a key and its colon.
func fastSkipKey(b []byte, i int) int {
	if i >= len(b) || b[i] != '"' {
		return giveUp
	}

	i = fastSkipString(b, i)
	if i < 0 || i >= len(b) || b[i] != ':' {
		return giveUp
	}
	return i + 1
}

// fastSkipString returns the position after a string that has no escapes.
func fastSkipString(b []byte, i int) int {
	i++

	// Most strings end within eight bytes, which can be tested at once.
	if i+8 <= len(b) {
		if found := specialByteMask(binary.LittleEndian.Uint64(b[i:])); found != 0 {
			i += bits.TrailingZeros64(found) / 8
			if b[i] != '"' {
				return giveUp
			}
			return i + 1
		}
		i += 8
	}

	// The string is longer, or close to the end of the buffer.
	i += plainPrefixLen(b[i:])
	if i >= len(b) || b[i] != '"' {
		return giveUp
	}
	return i + 1
}

// fastSkipWord returns the position after a word.
func fastSkipWord(b []byte, i int, word string) int {
	if len(b)-i < len(word) || string(b[i:i+len(word)]) != word {
		return giveUp
	}
	return i + len(word)
}

// fastSkipInteger returns the position after an integer.
func fastSkipInteger(b []byte, i int) int {
	if b[i] == '-' {
		i++
	}

	first := i
	for i < len(b) && '0' <= b[i] && b[i] <= '9' {
		i++
	}

	// There must be a digit, and no leading zero. At the end of the buffer, more
	// digits may be on their way.
	if i == first || i == len(b) || b[first] == '0' && i > first+1 {
		return giveUp
	}

	// Anything but a delimiter, such as a fraction, is left to scanNumber.
	switch b[i] {
	case ',', '}', ']':
		return i
	}
	return giveUp
}
