package wire

import "io"

// This file lets a JSON scanner read the body of a list or watch as it arrives.
// The reader calls beginValue before each item or event. From there on, the
// scanner keeps all bytes in scanner.buf, so the value is in one piece when it
// ends. The buffer may move meanwhile, so callers remember positions in it, and
// not slices.
//
// A value over the size limit must still be scanned, because that is the only
// way to find where the next one begins. But its bytes are dropped as the scan
// goes on, which scanner.exceedsLimit records.

// newStreamScanner returns a scanner that reads values of up to limit bytes
// from a stream.
func newStreamScanner(r io.Reader, limit int) scanner {
	return scanner{src: &streamWindow{r: r}, limit: limit}
}

// fillBuffer reads more bytes from the stream. It keeps the earlier bytes of the
// current value, unless the value is over the limit. A value that passes the
// limit within its last read is not noticed here, so the readers check its size
// again at its end.
func (s *scanner) fillBuffer() bool {
	if s.exceedsLimit || s.pos > s.limit {
		s.exceedsLimit = true
		s.discardConsumed()
	}

	err := s.src.fill(s.limit)
	s.buf = s.src.bytes() // fill may change the buffer
	if err != nil {
		s.err = s.src.unexpectedEOFError(err, "a JSON value")
	}
	return err == nil
}

// discardConsumed removes the bytes before the current position.
func (s *scanner) discardConsumed() {
	s.src.skip(s.pos)
	s.buf = s.src.bytes()
	s.pos = 0
	s.base = s.src.offset
}

// beginValue starts a value at the current position. It drops the bytes before
// that, so the value begins at buf[0], and earlier positions become invalid.
func (s *scanner) beginValue() {
	s.discardConsumed()
	s.exceedsLimit = false
}

// offset returns the current position in the stream.
func (s *scanner) offset() int64 { return s.base + int64(s.pos) }

// nextDocument skips the white space between the top-level values of a stream,
// such as the events of a watch, and begins the next value. It returns io.EOF
// at the end of the stream, or an *Error if the stream cannot be read.
func (s *scanner) nextDocument() error {
	for {
		for ; s.pos < len(s.buf); s.pos++ {
			switch s.buf[s.pos] {
			case ' ', '\t', '\n', '\r':
			default:
				s.beginValue()
				return nil
			}
		}

		// The buffer held only white space. Drop the reference to it before
		// waiting for more. fill may change to a smaller buffer, and s.buf
		// would keep the large one in memory during the wait.
		s.beginValue()
		s.buf = nil
		if err := s.src.fill(s.limit); err != nil {
			return err
		}
		s.buf = s.src.bytes()
	}
}

// release frees the buffer of the stream.
func (s *scanner) release(err error) {
	s.buf = nil
	s.pos = 0
	s.src.release(err)
}

// valueError returns an error about the current value, such as a wrong type.
// Unlike fail, it does not set s.err, so the scanner can continue.
func (s *scanner) valueError(what string) error {
	return &Error{Offset: s.offset(), What: what, Object: true}
}

// scanFrameObject consumes the object of a frame, which is an item of a list or
// an event of a watch. It notes in f where the object's kind and managedFields
// are. It returns an error if the object is nested too deeply, after which the
// scanner can continue. A syntax error is left in s.err.
func (s *scanner) scanFrameObject(f *frame) error {
	// The nesting limit counts from the object, not from the list or event.
	outerDepth := s.depth
	s.depth = 0
	s.inFrameObject = true
	s.depthErr = nil

	s.scanFrameMembers(f)

	s.inFrameObject = false
	s.depth = outerDepth
	return s.depthErr
}

// scanFrameMembers consumes an object for scanFrameObject. It sets f.kindAt,
// f.metadataFields and f.edits. It removes nothing itself: the reader applies
// the edits later, unless it keeps managedFields.
func (s *scanner) scanFrameMembers(f *frame) {
	start := s.pos
	s.enterObjectOrArray()
	for key, ok := s.nextMember(atStart); ok; key, ok = s.nextMember(afterValue) {
		switch name := s.keyText(key); {
		case name == "metadata":
			f.metadataFields++
			if s.peek() == '{' {
				s.cutManagedFields(f, start)
			} else {
				s.skipValue()
			}
		case name == "kind" && s.peek() == '"':
			f.kindAt, _ = s.scanString()
		default:
			s.skipValue()
		}
	}
}
