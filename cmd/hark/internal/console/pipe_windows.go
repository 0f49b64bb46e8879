package console

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/windows"

	"github.com/gocampus/hark/internal/client/neterr"
)

// ReaderGone reports whether the error of a write means that the output has lost
// its reader.
func ReaderGone(err error) bool {
	return errors.Is(err, windows.ERROR_BROKEN_PIPE) ||
		errors.Is(err, windows.ERROR_NO_DATA) ||
		errors.Is(err, io.ErrClosedPipe) ||
		neterr.IsReset(err)
}

// waitForBrokenPipe returns false at once. On Windows, the tool notices that
// the reader is gone only when a write fails.
func waitForBrokenPipe(context.Context, *os.File) bool { return false }
