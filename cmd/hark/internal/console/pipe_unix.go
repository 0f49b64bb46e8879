//go:build unix

package console

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// ReaderGone reports whether an error means that the output has lost its reader.
func ReaderGone(err error) bool {
	return errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe)
}

// waitForBrokenPipe blocks until out loses its reader or ctx ends, and reports
// whether the reader is gone. A failed write would show that too, but on a quiet
// cluster there may be nothing to write for a long time.
func waitForBrokenPipe(ctx context.Context, out *os.File) bool {
	// Only pipes and sockets have a reader to lose.
	info, err := out.Stat()
	if err != nil || info.Mode()&(os.ModeNamedPipe|os.ModeSocket) == 0 {
		return false
	}

	// Poll cannot wait for a context, so the end of ctx closes a second pipe.
	cancelReader, cancelWriter, err := os.Pipe()
	if err != nil {
		return false
	}
	defer cancelReader.Close()
	stop := context.AfterFunc(ctx, func() { _ = cancelWriter.Close() })
	defer func() {
		// If ctx has not ended, the function above has not closed the writer.
		if stop() {
			_ = cancelWriter.Close()
		}
	}()

	return pollForHangUp(out, cancelReader)
}

// pollForHangUp blocks until the other end of out or of cancel is closed. It
// returns true for out, and false for cancel or after an error.
func pollForHangUp(out, cancel *os.File) bool {
	const noTimeout = -1

	// Errors and hang-ups are reported even if no events are requested.
	polled := []unix.PollFd{{Fd: int32(out.Fd())}, {Fd: int32(cancel.Fd())}}
	for {
		_, err := unix.Poll(polled, noTimeout)
		switch {
		case err == unix.EINTR:
			// A signal interrupted the call, so repeat it.
		case err != nil || polled[1].Revents != 0:
			return false
		default:
			// The event may also be POLLNVAL, which says nothing about the reader.
			return polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
		}
	}
}
