package console

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
)

// errReaderLeft is the cause of the context when standard output has lost its
// reader.
var errReaderLeft = errors.New("nobody reads the output any more")

// WhileRead returns a context that ends when standard output loses its reader, as
// with "| head -1". stop ends the check and waits for it.
func WhileRead(
	parent context.Context, out io.Writer,
) (ctx context.Context, stop context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)

	file, isFile := out.(*os.File)
	var watching sync.WaitGroup
	if isFile {
		watching.Go(func() {
			if waitForBrokenPipe(ctx, file) {
				cancel(errReaderLeft)
			}
		})
	}

	return ctx, func() {
		cancel(nil)
		watching.Wait()
	}
}
