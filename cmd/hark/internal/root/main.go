package root

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/process"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// Main runs one invocation of hark, prints its error, if any, and returns its
// exit code. It returns when the command is done, or has shut down after the
// end of ctx. The end of ctx is no error in itself, but a command may fail
// because of work that it left undone.
func Main(ctx context.Context, p cmdutil.Process) int {
	discardLogs()

	env := cmdutil.NewEnv(p)
	defer context.AfterFunc(ctx, env.LimitWrites)()

	root := newRoot(env)
	root.SetArgs(env.Arguments)
	root.SetIn(p.In)
	root.SetOut(env.Stdout)
	root.SetErr(p.Err)

	cmd, err := root.ExecuteContextC(ctx)
	err = failIfUnfinished(env, cmd, err)
	if env.TempDir != "" {
		err = errors.Join(err, process.RemoveTempDir(env.TempDir))
	}
	return reportResult(env, err)
}

// failIfUnfinished makes an interruption a failure for the commands that end by
// themselves. They may not even have begun, if their kubeconfig is a pipe.
func failIfUnfinished(env *cmdutil.Env, cmd *cobra.Command, err error) error {
	if !errors.Is(err, cmdutil.ErrInterrupted) {
		return err
	}
	isOnce, _ := cmd.Flags().GetBool("once") // false for a command without this flag
	if !isOnce && cmd.Name() != "manifest" {
		return err
	}

	// With err as its cause, the failure would count as a clean end.
	return cmdutil.NewFailure(env.Say(text.InterruptedEarly), "", nil)
}

// discardLogs stops client-go from logging to the terminal. The command reports
// every error itself.
var discardLogs = sync.OnceFunc(func() { klog.SetSlogLogger(slog.New(slog.DiscardHandler)) })

// reportResult prints the error of a command, if it counts as a failure, and
// returns the exit code.
func reportResult(env *cmdutil.Env, err error) int {
	if errors.Is(env.Stdout.Err(), cmdutil.ErrOutputBlocked) && wasEndedByUser(env, err) {
		err = cmdutil.ErrOutputBlocked // an interruption does not excuse lost output
	}
	if wasEndedByUser(env, err) {
		return cmdutil.ExitDone
	}
	if err == nil {
		// A command may ignore the errors of its writes, but lost output must not
		// pass for success. Stdout has remembered the first error.
		err = env.Stdout.Err()
	}
	if err == nil {
		return cmdutil.ExitDone
	}

	failure := connect.Explain(env, err)
	env.WriteStderr(formatFailure(failure))
	return failure.Code
}

// wasEndedByUser reports whether err only says that the command was interrupted,
// or that its reader had seen enough, as in "hark watch pods | head -1". Any other
// error is a failure, whatever ended the command.
func wasEndedByUser(env *cmdutil.Env, err error) bool {
	isReaderGone := console.ReaderGone(env.Stdout.Err()) && (err == nil || console.ReaderGone(err))
	isInterrupted := errors.Is(err, context.Canceled) || errors.Is(err, cmdutil.ErrInterrupted)
	return isReaderGone || isInterrupted
}

// formatFailure returns the lines that tell the user about a failure.
func formatFailure(f *cmdutil.Failure) []byte {
	lines := fmt.Appendln(nil, text.Printable(cmdutil.OneLine(f.Message)))
	if f.Excerpt != "" {
		for line := range strings.SplitSeq(f.Excerpt, "\n") {
			lines = fmt.Appendln(lines, text.Printable(line))
		}
	}
	if f.Try != "" {
		lines = fmt.Appendln(lines, "try: "+text.Printable(f.Try))
	}
	return lines
}
