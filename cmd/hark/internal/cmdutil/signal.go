package cmdutil

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/gocampus/hark/cmd/hark/internal/process"
)

// ErrInterrupted is the cause of a context that a signal ended.
var ErrInterrupted = errors.New("interrupted")

// Interruptible returns a context that ends with the first Ctrl+C, SIGTERM or
// SIGHUP. Ctrl+C after that ends the process at once, with code 130, and the
// programs of "hark run" with it. Further SIGTERMs do not, because timeout(1) sends
// two. stop restores the default handling.
//
// SIGHUP stays ignored if the parent process ignored it, as nohup does. SIGINT
// does not: shells ignore it for background jobs of scripts, and a later kill -INT
// must end them. A write to a closed pipe returns an error instead of a signal, so
// that temporary files are removed.
func Interruptible(parent context.Context) (ctx context.Context, stop func()) {
	signal.Ignore(syscall.SIGPIPE)
	ctx, cancel := context.WithCancelCause(parent)
	received := make(chan os.Signal, 2)
	signal.Notify(received, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(received, syscall.SIGHUP)
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for sig := range received {
			if ctx.Err() != nil && sig == os.Interrupt {
				process.Exit(ExitInterrupted)
			}
			cancel(ErrInterrupted)
		}
	}()

	return ctx, func() {
		// After Stop, no signal is sent to the channel, so it can be closed.
		signal.Stop(received)
		close(received)
		<-ended
		cancel(nil)
	}
}
