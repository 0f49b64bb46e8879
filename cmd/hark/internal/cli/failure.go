package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/console"
)

// failure is an error for the user: message, advice and exit code.
type failure struct {
	code    int
	message string // complete, with kubectl's "error: " where kubectl has it
	excerpt string // lines that show the place of the error, or ""
	try     string // "" when there is nothing to try
	err     error  // the cause, or nil
	undone  bool   // report it even if standard output has no reader
}

func (f *failure) Error() string { return f.message }

func (f *failure) Unwrap() error { return f.err }

// newFailure returns an error with advice and exit code 1. err is the cause, or nil.
func newFailure(message, try string, err error) *failure {
	return &failure{code: exitError, message: "error: " + message, try: try, err: err}
}

// usageError is an error of the command line, with exit code 2.
func usageError(message, try string) *failure {
	return &failure{code: exitUsage, message: "error: " + message, try: try}
}

// tryHelp is the advice after wrong usage of cmd.
func (s *session) tryHelp(cmd *cobra.Command) string {
	return s.say(text.TryHelp, "command", cmd.CommandPath())
}

// finish reports the result of the command and returns the exit code.
func (s *session) finish(err error) int {
	failed, isFailure := errors.AsType[*failure](err)
	switch {
	case isFailure && failed.undone:
	case console.ReaderGone(s.out.failed()) || console.ReaderGone(err):
		return exitDone // the reader of the output has closed it
	case err == nil:
		err = s.out.failed()
	case errors.Is(err, context.Canceled) || errors.Is(err, errInterrupted):
		return exitDone
	}
	if err == nil {
		return exitDone
	}
	f := s.failureOf(err)
	report(s.Err, f)
	return f.code
}

// report prints a failure to standard error and ignores errors of writing.
func report(w io.Writer, f *failure) {
	_, _ = fmt.Fprintln(w, text.Printable(oneLine(f.message)))
	if f.excerpt != "" {
		for line := range strings.SplitSeq(f.excerpt, "\n") {
			_, _ = fmt.Fprintln(w, text.Printable(line))
		}
	}
	if f.try != "" {
		_, _ = fmt.Fprintln(w, "try: "+text.Printable(f.try))
	}
}

// oneLine joins the lines of a message.
func oneLine(message string) string {
	return strings.Join(strings.FieldsFunc(message, func(r rune) bool { return r == '\n' || r == '\r' }), "; ")
}
