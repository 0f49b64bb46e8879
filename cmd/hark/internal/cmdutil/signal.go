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

// Interruptible returns a context that ends at the first Ctrl+C, SIGTERM or
// SIGHUP, so that the command can shut down cleanly. A Ctrl+C after that ends
// the process at once with ExitInterrupted, together with the programs that
// "hark run" started. A second SIGTERM does not, because timeout(1) sends two.
//
// Calling stop restores the previous handling of these three signals. SIGPIPE
// remains harmless until the process ends.
func Interruptible(parent context.Context) (ctx context.Context, stop func()) {
	// A write to a closed pipe must return an error rather than kill the process,
	// so that temporary files are still removed. Subscribing to SIGPIPE has that
	// effect, although nobody reads the channel. Ignoring the signal would have
	// it too, but the programs of "hark run" would inherit that, and a loop in a
	// script's "loop | head -1" would never end.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	// SIGHUP stays ignored if the parent process ignored it, as nohup does.
	// SIGINT does not: shells ignore it for the background jobs of a script,
	// but a later "kill -INT" must still end them.
	received := make(chan os.Signal, 2) // room for Ctrl+C twice
	signal.Notify(received, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(received, syscall.SIGHUP)
	}

	ctx, cancel := context.WithCancelCause(parent)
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
