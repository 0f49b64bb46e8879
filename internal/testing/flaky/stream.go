package flaky

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"

	"github.com/gocampus/hark/internal/sleep"
)

// Stream is a read whose response the client has not closed yet, such as a watch.
// A test finds it with Network.Streams, in order to break or freeze it.
type Stream struct {
	*http.Request // its context ends with the stream
	network       *Network
	cancel        context.CancelFunc
	thaw          time.Time // the end of the last Freeze; guarded by network.mu
}

// Break ends the stream. The client gets io.ErrUnexpectedEOF instead of the
// data that is on its way.
func (s *Stream) Break() { s.cancel() }

// Freeze holds the data of the stream back for a time.
func (s *Stream) Freeze(d time.Duration) {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	s.thaw = time.Now().Add(d)
}

// wait blocks until data may pass. It fails if the stream has ended.
func (s *Stream) wait() error {
	s.network.mu.Lock()
	thaw := s.thaw
	s.network.mu.Unlock()

	if err := sleep.For(s.Context(), time.Until(thaw)); err != nil {
		return err
	}
	return s.network.waitForTransit(s.Context())
}

// streamBody is the body of a stream's response.
type streamBody struct {
	io.ReadCloser
	stream *Stream
}

func (b streamBody) Read(p []byte) (int, error) {
	// Wait after the read, so that a fault also affects a read that was already
	// blocked when the fault began.
	size, err := b.ReadCloser.Read(p)
	if b.stream.wait() != nil {
		return 0, io.ErrUnexpectedEOF
	}
	return size, err
}

func (b streamBody) Close() error {
	b.stream.cancel()
	return b.ReadCloser.Close()
}

// lag returns a body that delivers the data of source late, until ctx ends. It
// reads ahead, so delays do not add up.
func lag(ctx context.Context, source io.ReadCloser, delay func() time.Duration) io.ReadCloser {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 1024) // when it is full, the server has to wait
	var end error                    // set before chunks is closed

	// One goroutine notes when each chunk is due.
	go func() {
		defer close(chunks)
		defer source.Close()
		buffer := make([]byte, 16<<10)
		for end == nil {
			var size int
			size, end = source.Read(buffer)
			chunks <- chunk{data: bytes.Clone(buffer[:size]), due: time.Now().Add(delay())}
		}
	}()

	// Another delivers the chunks. It keeps draining them after ctx has ended,
	// so that the first one cannot block on the channel.
	reader, writer := io.Pipe()
	go func() {
		for c := range chunks {
			if sleep.For(ctx, time.Until(c.due)) == nil {
				_, _ = writer.Write(c.data) // it fails only if the client has closed the body
			}
		}
		writer.CloseWithError(end)
	}()
	return reader
}
