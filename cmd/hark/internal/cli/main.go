package cli

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"github.com/gocampus/hark/cmd/hark/internal/cli/process"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

// Process holds the arguments, streams and environment of an invocation.
type Process struct {
	// Args is the program's name and its arguments, as os.Args.
	Args []string
	// In, Out and Err are the standard streams. Colour and progress need a
	// terminal: an *os.File that is one.
	In       io.Reader
	Out, Err io.Writer
	// Getenv reads the environment for the language and colours. (The rules of
	// kubeconfig files are client-go's, which reads the process's own.)
	Getenv func(string) string

	hooks hooks
}

// hooks lets tests of this package change settings and observe events. Users get
// the zero value.
type hooks struct {
	// reflector tunes lists and watches.
	reflector watch.ReflectorOptions
	// poll is the first pause between checks for something that does not exist yet;
	// 0 means a second.
	poll time.Duration
	// pause of the demo; 0 means its default.
	pause time.Duration
	// recordTo opens the file of a recording; nil opens files of the system.
	recordTo func(path string) (record.Output, error)
	// killAfter is the time between asking a program of "hark run" to end and
	// killing it; 0 means process.DefaultKillAfter.
	killAfter time.Duration
	// ready is called for each target when all its existing objects have been
	// printed.
	ready func()
}

// The exit codes.
const (
	exitDone        = 0
	exitError       = 1
	exitUsage       = 2
	exitInterrupted = 130
)

// Main runs one invocation and returns its exit code. It returns when the command
// is done or ctx ends. The end of ctx is no error. When Main returns, everything
// that it started has ended.
func Main(ctx context.Context, p Process) int {
	discardLogs()
	s := newSession(p)
	root := newRoot(s)
	root.SetArgs(s.args)
	root.SetIn(p.In)
	root.SetOut(s.out)
	root.SetErr(p.Err)
	err := root.ExecuteContext(ctx)
	if s.tempDir != "" {
		err = errors.Join(err, process.RemoveTempDir(s.tempDir))
	}
	return s.finish(err)
}

// discardLogs stops client-go from logging to the terminal. The command reports
// every error itself.
var discardLogs = sync.OnceFunc(func() { klog.SetSlogLogger(slog.New(slog.DiscardHandler)) })

// session is one invocation: the process, and the settings from its arguments and
// environment that are needed before flags are parsed.
type session struct {
	Process
	// out is Out, and remembers the first error; see output.
	out *output
	// args are the arguments to parse, without the program's name.
	args []string
	// command is the name to show to users: "hark" or "kubectl hark".
	command string
	// path is the full command, such as "hark watch". It is set when the flags are
	// parsed.
	path string
	// canWait is set with path if the command has the flag --wait.
	canWait bool
	// lang is needed for the help of flags, before they are parsed.
	lang text.Lang
	// tempDir has files with credentials, and is removed at the end. It is "" until one is written.
	tempDir string
}

func newSession(p Process) *session {
	s := &session{Process: p, out: &output{w: p.Out}, command: "hark"}
	name := "hark"
	if len(p.Args) > 0 {
		name, s.args = programName(p.Args[0]), p.Args[1:]
	}
	switch {
	case strings.HasPrefix(name, "kubectl_complete-"):
		// kubectl asks a plugin for completions through a program of this name.
		s.command, s.args = "kubectl hark", append([]string{"__complete"}, s.args...)
	case strings.HasPrefix(name, "kubectl-"):
		s.command = "kubectl hark"
	}
	s.lang = text.Detect(flagValue(s.args, "lang"), p.Getenv)
	return s
}

// programName returns the last part of a path, without .exe.
func programName(path string) string {
	return strings.TrimSuffix(filepath.Base(path), ".exe")
}

// flagValue finds the value of a flag before the flags are parsed. It returns ""
// if the flag is missing. The last value counts, as in the parser.
func flagValue(args []string, name string) string {
	value := ""
	for i, arg := range args {
		switch given, inline, hasInline := strings.Cut(arg, "="); {
		case arg == "--":
			return value
		case given != "--"+name:
		case hasInline:
			value = inline
		case i+1 < len(args):
			value = args[i+1]
		}
	}
	return value
}

// say returns a text in the session's language.
func (s *session) say(m text.Message, pairs ...string) string { return s.lang.Say(m, pairs...) }
