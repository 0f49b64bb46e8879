package wire

import "io"

// pulling returns a scanner that reads from a stream. It keeps the bytes of one value at a time.
func pulling(r io.Reader, limit int) scanner { return scanner{src: &window{r: r}, limit: limit} }

// pull reads more bytes from the stream. It keeps the earlier bytes of the current value, unless
// the value is over the limit.
func (s *scanner) pull() bool {
	if s.over || s.pos > s.limit {
		s.over = true
		s.drop()
	}
	err := s.src.fill(s.limit)
	s.buf = s.src.bytes() // fill may change the buffer
	if err != nil {
		s.err = s.src.broken(err, "a JSON value")
	}
	return err == nil
}

// drop removes the bytes before the current position.
func (s *scanner) drop() {
	s.src.skip(s.pos)
	s.buf, s.pos, s.base = s.src.bytes(), 0, s.src.offset
}

// begin starts a value at the current position.
func (s *scanner) begin() {
	s.drop()
	s.over = false
}

// border skips white space between the documents of a stream and starts the next one. It returns
// io.EOF at the end of the stream.
func (s *scanner) border() error {
	for {
		for ; s.pos < len(s.buf); s.pos++ {
			switch s.buf[s.pos] {
			case ' ', '\t', '\n', '\r':
			default:
				s.begin()
				return nil
			}
		}
		s.begin()
		s.buf = nil // the window may drop it
		if err := s.src.fill(s.limit); err != nil {
			return err
		}
		s.buf = s.src.bytes()
	}
}

// release frees the buffer of the stream.
func (s *scanner) release(err error) {
	s.buf, s.pos = nil, 0
	s.src.release(err)
}

// bad returns an error about the current value. The scanner can continue.
func (s *scanner) bad(what string) error {
	return &Error{Offset: s.base + int64(s.pos), What: what, Object: true}
}

// object consumes an object of a list or watch, and finds its managedFields.
func (s *scanner) object(f *frame) {
	start := s.pos
	s.open()
	for key, ok := s.member(true); ok; key, ok = s.member(false) {
		if name := s.name(key); name != "metadata" {
			if name == "kind" && s.peek() == '"' {
				f.kindAt, _ = s.str()
				continue
			}
			s.skip()
			continue
		}
		f.parts++
		if s.peek() == '{' {
			s.managedFields(f, start)
		} else {
			s.skip()
		}
	}
}

// managedFields consumes a metadata object and removes its managedFields, together with the
// comma before them, or with the one after them if they are the first member. start is where the
// whole object starts.
func (s *scanner) managedFields(f *frame, start int) {
	s.open()
	kept := false // an earlier member stays
	for first := true; ; first = false {
		s.token()
		from := s.pos // the comma, or the key if first
		key, ok := s.member(first)
		if !ok {
			return
		}
		if s.name(key) != "managedFields" {
			s.skip()
			kept = true
			continue
		}
		if !kept {
			from = key.start - 1
		}
		s.skip()
		to := s.pos
		if !kept && s.token() == ',' {
			to = s.pos + 1
		}
		if last := len(f.edits) - 1; last >= 0 && f.edits[last].end == from-start {
			f.edits[last].end = to - start
		} else {
			f.edits = append(f.edits, edit{from - start, to - start, cut})
		}
	}
}
