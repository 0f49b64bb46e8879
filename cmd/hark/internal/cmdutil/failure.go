package cmdutil

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// The exit codes.
const (
	ExitDone        = 0
	ExitError       = 1
	ExitUsage       = 2
	ExitInterrupted = 130
)

// Failure is an error that is ready to be shown to the user.
type Failure struct {
	// Code is the exit code.
	Code int
	// Message is printed without a further prefix, so it begins with "error: "
	// wherever kubectl's message does.
	Message string
	// Excerpt holds lines that show the place of the error. It may be empty.
	Excerpt string
	// Try advises the user what to do next. It may be empty.
	Try string
	// Err is the cause, or nil.
	Err error
	// Undone makes the command fail even if standard output has lost its reader,
	// which otherwise counts as a normal end.
	Undone bool
}

func (f *Failure) Error() string { return f.Message }

func (f *Failure) Unwrap() error { return f.Err }

// NewFailure returns an error with advice and exit code 1. err is the cause, or nil.
func NewFailure(message, try string, err error) *Failure {
	return &Failure{Code: ExitError, Message: "error: " + message, Try: try, Err: err}
}

// UsageError is an error of the command line, with exit code 2.
func UsageError(message, try string) *Failure {
	return &Failure{Code: ExitUsage, Message: "error: " + message, Try: try}
}

// TryHelp returns the advice to read the help of cmd.
func (env *Env) TryHelp(cmd *cobra.Command) string {
	return env.Say(text.TryHelp, "command", cmd.CommandPath())
}

// OneLine joins the lines of a message.
func OneLine(message string) string {
	isLineEnd := func(r rune) bool { return r == '\n' || r == '\r' }
	return strings.Join(strings.FieldsFunc(message, isLineEnd), "; ")
}

// AsUsageError makes err a usage error, with advice to read the help unless it
// has other advice.
func AsUsageError(env *Env, cmd *cobra.Command, err error) error {
	if f, ok := errors.AsType[*Failure](err); ok {
		f.Try = cmp.Or(f.Try, env.TryHelp(cmd))
		return f
	}
	return UsageError(err.Error(), env.TryHelp(cmd))
}
