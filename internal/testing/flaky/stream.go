package flaky

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"

	"github.com/gocampus/hark/internal/support/sleep"
)

// Stream is a request that is in progress on a Network, such as a watch. A test
// finds it with Network.Streams, in order to break or freeze it. The stream ends
// when it fails or is broken, or when the client cancels the request or closes
// the body of the response.
type Stream struct {
	*http.Request // its context ends with the stream
	network       *Network
	cancel        context.CancelFunc
	thaw          time.Time // the end of the last Freeze; guarded by network.mu
}

// Break ends the stream. A client that reads the response gets
// io.ErrUnexpectedEOF instead of the data that is on its way.
func (s *Stream) Break() { s.cancel() }

// Freeze holds back the data that arrives during the next d, until d has passed.
// It replaces an earlier Freeze, except for data that is already being held.
func (s *Stream) Freeze(d time.Duration) {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	s.thaw = time.Now().Add(d)
}

// wait blocks until data may pass: first until a Freeze is over, and then for
// the network's cut and delay. It fails if the stream ends.
func (s *Stream) wait() error {
	s.network.mu.Lock()
	thaw := s.thaw
	s.network.mu.Unlock()

	if err := sleep.For(s.Context(), time.Until(thaw)); err != nil {
		return err
	}
	return s.network.waitForTransit(s.Context())
}

// streamBody is the body of a stream's response. It applies the faults of the
// stream and of the network to each Read, and ends the stream on Close.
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
// calls delay for each chunk that it reads, and keeps the chunks in order. It
// goes on reading while earlier chunks wait, so their delays do not add up.
func lag(ctx context.Context, source io.ReadCloser, delay func() time.Duration) io.ReadCloser {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 1024) // when it is full, the server has to wait

	// end is the error that has ended source, such as io.EOF. It needs no lock,
	// because the second goroutine reads it only after chunks is closed.
	var end error

	// The first goroutine reads source, and notes when each chunk is due.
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

	// The second delivers the chunks. It keeps draining them after ctx has ended,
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
