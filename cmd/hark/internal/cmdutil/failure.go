package cmdutil

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// The exit codes of hark.
const (
	ExitDone        = 0   // success, or the user ended the command
	ExitError       = 1   // the command failed
	ExitUsage       = 2   // the command line is invalid
	ExitInterrupted = 130 // a second Ctrl+C; 128 + SIGINT, as in a shell
)

// Failure is an error that is ready to be shown to the user. When a command
// returns one, it is printed to standard error in this form:
//
//	MESSAGE
//	EXCERPT
//	try: TRY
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
}

func (f *Failure) Error() string { return f.Message }

func (f *Failure) Unwrap() error { return f.Err }

// NewFailure returns a Failure with the code ExitError, and puts "error: "
// before the message. try is the advice, or "". err is the cause, or nil.
func NewFailure(message, try string, err error) *Failure {
	return &Failure{Code: ExitError, Message: "error: " + message, Try: try, Err: err}
}

// UsageError is like NewFailure for a mistake on the command line. Its code is
// ExitUsage.
func UsageError(message, try string) *Failure {
	return &Failure{Code: ExitUsage, Message: "error: " + message, Try: try}
}

// TryHelp returns the advice to read the help of cmd.
func (env *Env) TryHelp(cmd *cobra.Command) string {
	return env.Say(text.TryHelp, "command", cmd.CommandPath())
}

// OneLine joins the non-empty lines of a message with semicolons.
func OneLine(message string) string {
	isLineEnd := func(r rune) bool { return r == '\n' || r == '\r' }
	return strings.Join(strings.FieldsFunc(message, isLineEnd), "; ")
}

// AsUsageError converts err to a usage error that advises reading the help. If
// err already contains a Failure, that Failure is returned with its exit code
// unchanged, and the advice is added only if it has none.
func AsUsageError(env *Env, cmd *cobra.Command, err error) error {
	if f, ok := errors.AsType[*Failure](err); ok {
		f.Try = cmp.Or(f.Try, env.TryHelp(cmd))
		return f
	}
	return UsageError(err.Error(), env.TryHelp(cmd))
}
