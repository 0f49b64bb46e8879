package wire

import (
	"bytes"
	"cmp"
	"encoding/binary"
)

const (
	// Field numbers of metav1.WatchEvent and runtime.RawExtension.
	watchEventType   = 1
	watchEventObject = 2
	rawExtensionRaw  = 1

	// frameHeader is the size of the big-endian length that precedes each frame.
	frameHeader = 4
)

// protobufWatchReader reads the frames of a watch in protobuf. Each has a length
// and a metav1.WatchEvent, whose object is in an envelope.
type protobufWatchReader struct {
	streamWindow
	limit int
}

func (p *protobufWatchReader) next(f *frame) error {
	if err := p.fillAtLeast(frameHeader); err != nil {
		if p.size() == 0 {
			return err // the end between two frames
		}
		return p.unexpectedEOFError(err, "the length of a frame")
	}

	// A frame over the limit is skipped, so that the next one can be read.
	began := p.offset
	length := int64(binary.BigEndian.Uint32(p.bytes()))
	if err := checkSize("frame", began, length, p.limit); err != nil {
		discardErr := p.discard(frameHeader + length)
		return cmp.Or(p.unexpectedEOFError(discardErr, "a frame that is over the limit"), err)
	}

	end := frameHeader + int(length)
	if err := p.fillAtLeast(end); err != nil {
		return p.unexpectedEOFError(err, "a frame")
	}

	event := messageReader{data: p.bytes()[frameHeader:end], base: int(began) + frameHeader}
	p.skip(end)
	f.offset = began
	return readEvent(event, f)
}

func (p *protobufWatchReader) more() bool {
	rest := p.bytes()
	return len(rest) >= frameHeader &&
		uint64(len(rest)) >= frameHeader+uint64(binary.BigEndian.Uint32(rest))
}

// readEvent reads a WatchEvent. It takes the object out of its envelope, except
// for a Status.
func readEvent(event messageReader, f *frame) error {
	var object messageReader
	var name string
	for event.next() {
		switch event.num {
		case watchEventType:
			event.readString(&name, "an event's type")
		case watchEventObject:
			extension := event.nestedMessage("an event's object")
			for extension.next() {
				if extension.num == rawExtensionRaw {
					object = extension.nestedMessage("an event's object")
				}
			}
			event.err = extension.err
		}
	}

	f.eventType = internEventType(name)
	if event.err != nil || len(object.data) == 0 {
		return event.err
	}

	if f.eventType != "ERROR" {
		var err error
		object, err = unwrapEnvelope(object, &f.kind)
		if err != nil {
			return err
		}
	}

	f.object = object.data
	if f.object != nil {
		f.offset = int64(object.base)
	}
	return nil
}

// jsonWatchReader reads the frames of a watch in JSON. Each is a document with a
// type and an object.
type jsonWatchReader struct{ scanner }

func (j *jsonWatchReader) next(f *frame) error {
	s := &j.scanner
	if err := s.nextDocument(); err != nil {
		return err
	}

	began := s.base
	f.offset = began
	bad := s.scanEvent(f)
	return cmp.Or(s.err, checkSize("frame", began, s.base+int64(s.pos)-began, s.limit), bad)
}

// more looks for the end of a line, because servers write each frame on one line.
func (j *jsonWatchReader) more() bool {
	rest := bytes.TrimLeft(j.buf[j.pos:], " \t\r\n")
	return bytes.IndexByte(rest, '\n') >= 0
}

// scanEvent consumes one frame. It returns an error of the frame's content. An
// error of the JSON text is in s.err.
func (s *scanner) scanEvent(f *frame) (bad error) {
	if s.peek() != '{' {
		s.failUnexpected("an event")
		return nil
	}

	// The buffer may move while the frame arrives, so note only positions for now.
	s.enterObjectOrArray()
	var name, object stringSpan
	for key, ok := s.nextMember(atStart); ok; key, ok = s.nextMember(afterValue) {
		switch what, c := s.keyBytes(key), s.peek(); {
		case what == "type" && c == '"':
			name, _ = s.scanString()
		case what == "object" && c == '{' && object.end == 0: // a second one is malformed
			object.start = s.pos
			bad = cmp.Or(bad, s.scanFrameObject(f))
			object.end = s.pos
		default:
			if (what == "type" || what == "object") && c != 'n' && bad == nil {
				bad = s.valueError("event has a malformed " + what)
			}
			s.skipValue()
		}
	}

	// The caller reports both of these.
	if s.err != nil || s.exceedsLimit {
		return nil
	}
	f.eventType = internEventType(s.unquotedText(name))
	if object.end > 0 {
		f.kind = s.unquotedText(f.kindAt)
		f.object = s.buf[object.start:object.end]
		f.offset = s.base + int64(object.start)
	}
	return bad
}
