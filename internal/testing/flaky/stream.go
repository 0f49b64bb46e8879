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
type Stream struct {
	*http.Request // its context ends with the stream
	network       *Network
	cancel        context.CancelFunc
	thaw          time.Time // the end of the last Freeze; guarded by network.mu
}

// Break ends the stream. The client gets io.ErrUnexpectedEOF instead of the data that is on its way.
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
	return s.network.waitUntilConnected(s.Context())
}

type streamBody struct {
	io.ReadCloser
	stream *Stream
}

func (b streamBody) Read(p []byte) (int, error) {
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

// lag returns a body that delivers the data of source late, until ctx ends. It reads ahead, so delays do not add up.
func lag(ctx context.Context, source io.ReadCloser, delay func() time.Duration) io.ReadCloser {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 1024) // when it is full, the server has to wait
	var end error                    // set before chunks is closed
	go func() {
		defer close(chunks)
		defer source.Close()
		buffer := make([]byte, 16<<10)
		for end == nil {
			var size int
			size, end = source.Read(buffer)
			chunks <- chunk{bytes.Clone(buffer[:size]), time.Now().Add(delay())}
		}
	}()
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
