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

// waitForBrokenPipe blocks until a pipe loses its reader, and returns true, or until ctx
// ends. On a quiet cluster no write would show it. Other files than pipes and
// sockets have no reader to lose.
func waitForBrokenPipe(ctx context.Context, out *os.File) bool {
	info, err := out.Stat()
	if err != nil || info.Mode()&(os.ModeNamedPipe|os.ModeSocket) == 0 {
		return false
	}
	ended, end, err := os.Pipe() // the end of ctx must wake the poll
	if err != nil {
		return false
	}
	defer ended.Close()
	stop := context.AfterFunc(ctx, func() { _ = end.Close() })
	defer func() {
		if stop() {
			_ = end.Close()
		}
	}()
	// Errors and hang-ups are reported even if no events are requested.
	polled := []unix.PollFd{{Fd: int32(out.Fd())}, {Fd: int32(ended.Fd())}}
	for {
		_, err := unix.Poll(polled, -1)
		switch {
		case err == unix.EINTR:
		case err != nil || polled[1].Revents != 0:
			return false
		case polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0:
			return true
		}
	}
}
