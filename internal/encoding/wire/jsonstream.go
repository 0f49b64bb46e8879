package wire

import "io"

// This file lets a scanner read the body of a list or watch as it arrives. The
// reader calls beginValue before each item or event. From there on, the scanner
// keeps all bytes in buf, so the value is in one piece when it ends.
//
// A value over the size limit is still scanned, in order to find the next one,
// but its bytes are dropped.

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

// beginValue starts a value at the current position.
func (s *scanner) beginValue() {
	s.discardConsumed()
	s.exceedsLimit = false
}

// offset returns the current position in the stream.
func (s *scanner) offset() int64 { return s.base + int64(s.pos) }

// nextDocument skips white space between the documents of a stream and starts
// the next one. It returns io.EOF at the end of the stream.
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

		// The buffer held only white space. Let go of it before waiting for
		// more, because the window may replace it.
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

// valueError returns an error about the current value. The scanner can continue.
func (s *scanner) valueError(what string) error {
	return &Error{Offset: s.offset(), What: what, Object: true}
}

// scanFrameObject consumes an object of a list or watch, and notes in f where
// its kind and managedFields are. It returns an error if the object is nested
// too deeply, after which the scanner can continue. A syntax error is left in
// s.err.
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

// scanFrameMembers consumes an object, and finds its kind and its managedFields.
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
