package record

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"
)

// DamageError is returned where a recording cannot be read any further. Everything
// before that position has been returned.
type DamageError struct {
	// Path of the file, or "" if the Reader was given none.
	Path string
	// Offset of the damaged frame in the file.
	Offset int64
	// Cut is true if the file ends within a frame, as after a crash. Otherwise there
	// may be more data after the damage.
	Cut bool
	Err error
}

// Error implements error.
func (e *DamageError) Error() string {
	where := fmt.Sprintf("damaged at byte %d", e.Offset)
	if e.Cut {
		where = fmt.Sprintf("cut off within the frame at byte %d", e.Offset)
	}
	if e.Path != "" {
		where = e.Path + ": " + where
	}
	if e.Cut {
		return where
	}
	return where + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *DamageError) Unwrap() error { return e.Err }

// Reader reads a recording. It is not safe for concurrent use.
type Reader struct {
	path   string // for errors
	frames *frameReader
	rest   []byte // of the frame
	err    error  // final

	header Header
	read   bool // the header was
	synced map[int]time.Time
	ended  bool
}

// NewReader returns a Reader, which reads ahead. Close frees its memory and leaves
// in open.
func NewReader(in io.Reader) *Reader {
	return &Reader{frames: newFrameReader(in), synced: map[int]time.Time{}}
}

// Close frees the memory of the decompressor.
func (r *Reader) Close() { r.frames.close() }

// Header returns the header. It returns the same errors as Next, except that an
// empty file is damaged and not io.EOF.
func (r *Reader) Header() (Header, error) {
	if r.read {
		return r.header, nil
	}
	if r.err != nil {
		return Header{}, r.err
	}
	l, err := r.nextLine()
	switch {
	case err == io.EOF:
		r.err = &DamageError{Path: r.path, Cut: true, Err: io.ErrUnexpectedEOF}
	case err != nil:
		r.err = err
	case l.Record != headerLine:
		r.err = &DamageError{Path: r.path, Err: errors.New("the file does not begin with a header")}
	default:
		r.header = Header{ID: l.ID, Time: l.Time, Server: l.Server, Redacted: l.Redacted}
		for _, s := range l.Streams {
			r.header.Streams = append(r.header.Streams, s.toStream())
		}
		r.read = true
	}
	return r.header, r.err
}

// Streams returns the streams found so far, ordered by index.
func (r *Reader) Streams() []Stream { return r.header.Streams }

// Synced returns the time at which all existing objects of a stream had been
// recorded. It returns false if that time has not been read yet.
func (r *Reader) Synced(stream int) (time.Time, bool) {
	at, ok := r.synced[stream]
	return at, ok
}

// Ended reports whether the recording was closed properly. Otherwise its program
// crashed or is still recording. The result is valid once Next has returned
// io.EOF.
func (r *Reader) Ended() bool { return r.ended }

// Next returns the next event. It returns io.EOF after the last one, and a
// *DamageError if the file cannot be read any further. It returns the same error
// again afterwards.
func (r *Reader) Next() (Event, error) {
	if _, err := r.Header(); err != nil {
		return Event{}, err
	}
	for r.err == nil {
		l, err := r.nextLine()
		if err != nil {
			r.err = err
			break
		}
		e, ok, err := r.applyLine(l)
		if err != nil {
			r.err = &DamageError{Path: r.path, Offset: r.frames.start, Err: err}
			break
		}
		if ok {
			return e, nil
		}
	}
	return Event{}, r.err
}

// applyLine parses one line and reports whether it is an event.
func (r *Reader) applyLine(l *line) (e Event, ok bool, err error) {
	switch l.Record {
	case newStream:
		if l.New == nil {
			return Event{}, false, errors.New("a stream line has no stream")
		}
		r.header.Streams = append(r.header.Streams, l.New.toStream())
	case syncedLine:
		if l.Stream != nil {
			r.synced[*l.Stream] = l.Time
		}
	case endLine:
		r.ended = true
	case eventLine:
		e, err = l.toEvent(len(r.header.Streams))
		return e, err == nil, err
	}
	return Event{}, false, nil
}

// nextLine returns the next non-blank line.
func (r *Reader) nextLine() (*line, error) {
	for {
		for len(r.rest) == 0 {
			content, err := r.frames.next()
			if err == io.EOF {
				return nil, err
			}
			if err != nil {
				return nil, &DamageError{Path: r.path, Offset: r.frames.start, Cut: errors.Is(err, io.ErrUnexpectedEOF), Err: err}
			}
			r.rest = content
		}
		raw, rest, _ := bytes.Cut(r.rest, []byte{'\n'})
		r.rest = rest
		if len(bytes.TrimSpace(raw)) == 0 {
			continue
		}
		l, err := parseLine(raw)
		if err != nil {
			return nil, &DamageError{Path: r.path, Offset: r.frames.start, Err: err}
		}
		return l, nil
	}
}
