package cmdutil

import (
	"bytes"
	"errors"
	"io"
	"time"
)

// ErrOutputBlocked is the error of a write that was given up: see Env.LimitWrites.
var ErrOutputBlocked = errors.New("nobody reads the output")

// writeTimeout is how long a write may block after Env.LimitWrites. It leaves
// most of a pod's grace period to the rest of the shutdown.
const writeTimeout = 3 * time.Second

// timeoutWriter passes writes on to a stream whose reader may stall. Normally it
// waits for the reader, so that "hark watch | less" loses nothing. Once limited
// is closed, it waits only for writeTimeout. It is not safe for concurrent use.
type timeoutWriter struct {
	stream  io.Writer
	limited <-chan struct{}

	// isBlocked is set when a write is given up. That write may still be using the
	// stream, so all later ones fail at once.
	isBlocked bool
}

func (w *timeoutWriter) Write(p []byte) (int, error) {
	if w.isBlocked {
		return 0, ErrOutputBlocked
	}

	// An inherited pipe supports no deadline, so the write needs a goroutine. That
	// may outlive this call, after which the caller is free to reuse p.
	var n int
	var err error
	data := bytes.Clone(p)
	written := make(chan struct{})
	go func() {
		defer close(written)
		n, err = w.stream.Write(data)
	}()

	select {
	case <-written:
		return n, err
	case <-w.limited:
	}

	select {
	case <-written:
		return n, err
	case <-time.After(writeTimeout):
		w.isBlocked = true
		return 0, ErrOutputBlocked
	}
}
