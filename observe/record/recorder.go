package record

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/gocampus/hark/internal/redact"
	"github.com/gocampus/hark/kube"
)

// Options configures a Recorder. The zero value is ready to use.
type Options struct {
	// Server is the version of the API server, written to the header; "" if unknown.
	Server string
	// Streams lists the streams to write to the header, in this order. Other streams
	// are added when they are registered.
	Streams []Stream
	// Redact lists further fields to redact in all objects, such as
	// spec.containers.env.value. Values of Secrets are always redacted. Equal values
	// of one field of one object get equal replacements. docs/record.md describes
	// the paths.
	Redact []string
	// FlushInterval is how long events may wait in memory; 0 means half a second. 1
	// MiB of events is flushed at once.
	FlushInterval time.Duration
	// OpenFile opens the file that Create writes. The default creates it with
	// mode 0600 and refuses files that are not empty.
	OpenFile func(path string) (Output, error)
}

// defaultFlushInterval leaves the other half of the promised second to the disk.
const defaultFlushInterval = 500 * time.Millisecond

// flushSize is the number of bytes that are flushed without waiting for the
// interval.
const flushSize = 1 << 20

// Output is the part of *os.File that a Recorder needs.
type Output interface {
	io.WriteCloser
	// Truncate removes an incomplete frame at the end.
	Truncate(size int64) error
	// Sync writes the file's data to the disk.
	Sync() error
}

// ErrClosed is returned when the Recorder is closed.
var ErrClosed = errors.New("record: the recorder was closed")

// WriteError is returned when the file cannot be written, for example because the
// disk is full. The data written before can be read.
type WriteError struct {
	Path string // "" for a writer without one
	Err  error
}

// Error implements error.
func (e *WriteError) Error() string {
	if e.Path == "" {
		return "record: " + e.Err.Error()
	}
	return "record: " + e.Path + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *WriteError) Unwrap() error { return e.Err }

// Recorder writes a recording. Its methods are safe for concurrent use. A caller
// waits while 1 MiB is compressed and written, so events never pile up in memory.
// After a write error Run returns it, and all other methods do nothing.
type Recorder struct {
	options Options
	paths   []redact.Path
	marker  *redact.Marker
	encoder *zstd.Encoder
	failed  chan struct{} // closed with failure
	// observed has, for each informer of a controller, the function that adds it once.
	observed sync.Map

	mu      sync.Mutex // held while the file is written, to keep the order
	out     *frameWriter
	buffer  []byte // lines that wait for a flush
	packed  []byte
	header  Header
	begun   bool // the header is in buffer or written
	taps    []*Tap
	failure error
	stats   Stats
}

// Stats are the figures of a Recorder.
type Stats struct {
	Events int   // written or waiting events
	Bytes  int64 // written bytes
}

// New returns a Recorder that writes to w. Nothing is written
// before Run, Flush or Close. New returns an error if Options.Redact is invalid.
func New(w io.Writer, o Options) (*Recorder, error) {
	return newRecorder(&frameWriter{out: nopCloseOutput{w}}, o)
}

func newRecorder(out *frameWriter, o Options) (*Recorder, error) {
	if o.FlushInterval <= 0 {
		o.FlushInterval = defaultFlushInterval
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, fmt.Errorf("record: %w", err)
	}
	r := &Recorder{options: o, marker: redact.NewMarker(), encoder: encoder, failed: make(chan struct{}), out: out}
	for _, text := range o.Redact {
		path, err := redact.ParsePath(text)
		if err != nil {
			return nil, fmt.Errorf("record: redact: %w", err)
		}
		r.paths = append(r.paths, path)
	}
	for i, stream := range o.Streams {
		r.taps = append(r.taps, &Tap{recorder: r, stream: stream, index: i, announced: true})
	}
	r.header = Header{ID: rand.Text(), Time: time.Now(), Server: o.Server, Redacted: o.Redact}
	return r, nil
}

// Run flushes at each interval until ctx ends, then closes the recording and
// returns nil. It returns a *WriteError as soon as writing fails. Events that
// arrive after the end of ctx are lost, so stop the informers first.
func (r *Recorder) Run(ctx context.Context) error {
	ticker := time.NewTicker(r.options.FlushInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.writePendingSyncedLines()
			_ = r.Flush() // r.failed is closed after an error
		case <-r.failed:
			return r.Close()
		case <-ctx.Done():
			return r.Close()
		}
	}
}

// Flush writes all waiting events. It returns a *WriteError if the recording has failed, and
// ErrClosed after Close.
func (r *Recorder) Flush() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.flush()
	return r.failure
}

// Close ends the recording and closes its file. It returns the write error, if
// there was one. Further calls have no effect.
func (r *Recorder) Close() error {
	r.writePendingSyncedLines()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failure == nil {
		r.appendLine(&line{Record: endLine, Time: time.Now()})
		r.flush()
	}
	if err := r.out.close(); r.failure == nil {
		r.fail(err)
	}
	if r.failure == nil {
		r.failure = ErrClosed
	}
	if errors.Is(r.failure, ErrClosed) {
		return nil
	}
	return r.failure
}

// Stats returns the current numbers.
func (r *Recorder) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stats
}

// fail ends the recording with an error, which may be nil. The caller holds mu.
func (r *Recorder) fail(err error) {
	if err == nil || r.failure != nil {
		return
	}
	r.failure = &WriteError{Path: r.out.path, Err: err}
	r.buffer, r.packed = nil, nil
	close(r.failed)
}

// appendLine adds a line to the buffer, after the header if that is still missing. The
// caller holds mu.
func (r *Recorder) appendLine(l *line) {
	if r.failure != nil {
		return
	}
	if !r.begun {
		r.begun = true
		r.appendLine(r.headerLine())
	}
	l.Time = l.Time.UTC()
	var err error
	if r.buffer, err = l.appendTo(r.buffer); err != nil {
		r.fail(err) // the object is not JSON, which kube.Kind.JSON never returns
		return
	}
	if len(r.buffer) >= flushSize {
		r.writeFrame()
	}
}

func (r *Recorder) headerLine() *line {
	l := &line{
		Record: headerLine, Time: r.header.Time, ID: r.header.ID,
		Server: r.header.Server, Redacted: r.header.Redacted,
	}
	for _, t := range r.taps {
		l.Streams = append(l.Streams, newStreamLine(t.stream))
	}
	return l
}

// flush writes the buffer, or at least the header, and syncs the file. The caller
// holds mu.
func (r *Recorder) flush() {
	if r.failure == nil && !r.begun {
		r.begun = true
		r.appendLine(r.headerLine())
	}
	if r.failure != nil || len(r.buffer) == 0 {
		return
	}
	r.writeFrame()
	if r.failure == nil {
		r.fail(r.out.sync())
	}
}

// writeFrame writes the buffer as one frame. The caller holds mu.
func (r *Recorder) writeFrame() {
	r.packed = r.encoder.EncodeAll(r.buffer, r.packed[:0])
	if err := r.out.write(r.packed); err != nil {
		r.fail(err)
		return
	}
	r.stats.Bytes += int64(len(r.packed))
	if r.buffer = r.buffer[:0]; cap(r.buffer) > 4*flushSize {
		r.buffer, r.packed = nil, nil // free the memory of a huge object
	}
}

// Tap registers a stream and returns a Tap for its events. The header lists the
// stream if it is in Options.Streams or registered before the first flush.
func (r *Recorder) Tap(kind kube.Kind, o kube.SourceOptions) *Tap {
	t := &Tap{recorder: r, stream: StreamOf(kind, o)}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, known := range r.taps {
		if known.announced && known.stream == t.stream {
			known.announced = false
			return known
		}
	}
	t.index = len(r.taps)
	r.taps = append(r.taps, t)
	if r.begun {
		described := newStreamLine(t.stream)
		r.appendLine(&line{Record: newStream, Time: time.Now(), New: &described, Stream: &t.index})
	}
	return t
}
