package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// AddForFlag adds --for, which limits how long a command runs. Pass its value
// to Env.CommandContext.
func AddForFlag(env *Env, cmd *cobra.Command) *time.Duration {
	return cmd.Flags().Duration("for", 0, env.Pick(
		"End after this time, such as 25s or 10m; 0 means never",
		"运行多久后结束，如 25s、10m；0 表示直到 Ctrl+C"))
}

// ErrTimeUp is the cause of a context that --for ended.
var ErrTimeUp = fmt.Errorf("the time given by --for is up: %w", context.DeadlineExceeded)

// CommandContext returns the context in which a command does its work. It ends
// when the context of cmd does, when the limit is reached, or when
// console.WhileRead notices that the reader of standard output has gone. A
// limit of 0 means no limit, and a negative one is a usage error.
//
// The caller must call the cancel function when the command is done.
func (env *Env) CommandContext(
	cmd *cobra.Command, limit time.Duration,
) (context.Context, context.CancelFunc, error) {
	if limit < 0 {
		message := env.Say(text.NegativeFor, "value", fmt.Sprint(limit))
		return nil, nil, UsageError(message, env.TryHelp(cmd))
	}

	ctx, stopWatchingReader := console.WhileRead(cmd.Context(), env.Out)
	if limit == 0 {
		return ctx, stopWatchingReader, nil
	}

	ctx, cancel := EndsAfter(ctx, limit, ErrTimeUp)
	return ctx, func() {
		cancel()
		stopWatchingReader()
	}, nil
}

// EndsAfter returns a context that is canceled with cause once limit has
// elapsed. Unlike context.WithTimeout, it sets no deadline, because client-go's
// rate limiter fails at once, with an error of its own, if it would have to
// wait beyond a deadline.
func EndsAfter(
	parent context.Context, limit time.Duration, cause error,
) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	timer := time.AfterFunc(limit, func() { cancel(cause) })
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// IgnoreEnd returns nil if err only says that ctx has ended, which is the normal
// end of a command that runs forever. Otherwise it returns err.
func IgnoreEnd(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	if errors.Is(err, context.Cause(ctx)) || errors.Is(err, ctx.Err()) {
		return nil
	}
	return err
}
