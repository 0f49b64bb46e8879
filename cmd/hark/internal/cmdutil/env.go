// Package cmdutil provides what all commands share: streams and language,
// failures and exit codes, and common flags.
package cmdutil

import (
	"cmp"
	"crypto/rand"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/process"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/informer/reflector"
)

// Process holds the arguments, streams and environment of an invocation.
type Process struct {
	// Args is the program's name and its arguments, as os.Args.
	Args []string
	// In, Out and Err are the standard streams. Only an *os.File can be
	// recognized as a terminal.
	In       io.Reader
	Out, Err io.Writer
	// Getenv reads an environment variable. It has no effect on client-go,
	// which reads KUBECONFIG from the real environment of the process.
	Getenv func(string) string

	Hooks Hooks
}

// Hooks lets tests shorten waits and observe events. Outside of tests, it is
// always the zero value.
type Hooks struct {
	// Reflector tunes lists and watches.
	Reflector reflector.Options
	// Poll is the result of Env.PollInterval; 0 means a second.
	Poll time.Duration
	// Slow is the result of Env.SlowAfter; 0 means 3 seconds.
	Slow time.Duration
	// DemoPause is the pause between the parts of "hark demo"; 0 means its
	// default.
	DemoPause time.Duration
	// DemoPods is the number of pods that the demo caches; 0 means its default.
	DemoPods int
	// KillAfter is the time between asking a program of "hark run" to end and
	// killing it; 0 means process.DefaultKillAfter.
	KillAfter time.Duration
	// ReadTimeout limits the time to read a request in Serve; 0 means 10 seconds.
	ReadTimeout time.Duration
	// Ready, unless nil, is called for each watched target when all its existing
	// objects have been handled; see follow.Options.Ready.
	Ready func()
}

// Env is the environment of one invocation. Commands use it instead of the
// global state of the process, so that tests can run them without starting a
// new process.
type Env struct {
	Process

	// These fields are set by NewEnv.

	// Stdout writes to Out, and remembers the first error.
	Stdout *Output
	// LimitWrites keeps a stalled reader of stdout or stderr from holding up a
	// shutdown. After its first call, a write that stays blocked for three seconds
	// fails with ErrOutputBlocked. It is safe for concurrent use.
	LimitWrites func()
	// Arguments are the arguments to parse, without the program's name.
	Arguments []string
	// ProgramName is the name to show to users: "hark" or "kubectl hark".
	ProgramName string
	// Lang is the user's language. It is determined before the flags are
	// parsed, because their help is translated when they are defined.
	Lang text.Lang

	// These fields are set once the flags are parsed.

	// CommandPath is the full command, such as "hark watch".
	CommandPath string
	// CanWait is true if the command has the flag --wait, so that the advice for
	// an error may suggest it.
	CanWait bool
	// KubectlFlags repeats the user's connection flags, such as " --as bob". Each
	// hint that advises a kubectl command appends them to it, because the command
	// would otherwise ask another cluster, or as another user.
	KubectlFlags string
	// KubeconfigFlag is the part of KubectlFlags that "kubectl config" needs.
	KubeconfigFlag string
	// Timestamps makes Log begin each message with the time.
	Timestamps bool

	// These fields change while the command runs.

	// CredentialPlugin is the command of the kubeconfig's credential plugin, or
	// "". connect.Flags.Client sets it, before any request is sent.
	CredentialPlugin string
	// PluginPolicyFile is the path of a kuberc that restricts credential plugins, or
	// "". It is set together with CredentialPlugin.
	PluginPolicyFile string
	// TempDir is a directory from process.TempDir, which root.Main removes when
	// the command ends. It is "" until PrivateDir or the command creates it.
	TempDir string
	// loggedOnce is the set of texts that LogOnce has printed.
	loggedOnce sync.Map
	// stderrMu keeps concurrent writes to Err from interleaving.
	stderrMu sync.Mutex
	stderr   timeoutWriter // writes to Err
}

// NewEnv returns the environment of one invocation.
func NewEnv(p Process) *Env {
	limited := make(chan struct{})
	env := &Env{
		Process:     p,
		Stdout:      &Output{w: &timeoutWriter{stream: p.Out, limited: limited}},
		LimitWrites: sync.OnceFunc(func() { close(limited) }),
		ProgramName: "hark",
		stderr:      timeoutWriter{stream: p.Err, limited: limited},
	}

	name := "hark"
	if len(p.Args) > 0 {
		name = programName(p.Args[0])
		env.Arguments = p.Args[1:]
	}

	switch {
	case strings.HasPrefix(name, "kubectl_complete-"):
		// kubectl asks a plugin for completions through a program of this name.
		env.ProgramName = "kubectl hark"
		env.Arguments = append([]string{"__complete"}, env.Arguments...)
	case strings.HasPrefix(name, "kubectl-"):
		env.ProgramName = "kubectl hark"
	}

	env.Lang = text.Detect(flagValue(env.Arguments, "lang"), p.Getenv)
	return env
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
			// The remaining arguments are not hark's flags.
			return value
		case given != "--"+name:
			continue
		case hasInline:
			value = inline
		case i+1 < len(args):
			value = args[i+1]
		}
	}
	return value
}

// Say returns a message in the user's language. The pairs are the names and
// values of its placeholders.
func (env *Env) Say(m text.Message, pairs ...string) string { return env.Lang.Say(m, pairs...) }

// Pick returns the text in the user's language. It is for the help of flags, in
// which a word in back quotes names the value; see pflag.UnquoteUsage.
func (env *Env) Pick(english, chinese string) string {
	if env.Lang == text.Chinese {
		return chinese
	}
	return english
}

// PollInterval returns the first pause between checks for something that does
// not exist yet.
func (env *Env) PollInterval() time.Duration { return cmp.Or(env.Hooks.Poll, time.Second) }

// PrivateDir returns TempDir, which only the user can read, and creates it if
// necessary. It is not safe for concurrent use.
func (env *Env) PrivateDir() (path string, err error) {
	if env.TempDir == "" {
		env.TempDir, err = process.TempDir()
		if err != nil {
			return "", env.tempDirFailure(err)
		}
	}
	return env.TempDir, nil
}

// WritePrivate writes a temporary file that only the user can read, and returns
// its absolute path. It is not safe for concurrent use.
func (env *Env) WritePrivate(content []byte) (path string, err error) {
	dir, err := env.PrivateDir()
	if err != nil {
		return "", err
	}

	path = filepath.Join(dir, rand.Text())
	if err := os.WriteFile(path, content, 0o600); err != nil {
		return "", env.tempDirFailure(err)
	}
	return path, nil
}

// tempDirFailure adds to err the advice to use a writable temporary directory.
func (env *Env) tempDirFailure(err error) error {
	try := env.Say(text.TryWritableTempDir, "folder", os.TempDir(), "command", env.CommandPath)
	return NewFailure(err.Error(), try, err)
}

// CommandLine returns the command that calls hark with args, quoted for a
// shell.
func (env *Env) CommandLine(args []string) string {
	var line strings.Builder
	line.WriteString(env.ProgramName)
	for _, word := range args {
		line.WriteString(" " + console.Quote(word))
	}
	return line.String()
}

// Serve serves HTTP in the background until stop is called. It drops clients
// that do not finish their request in time.
func (env *Env) Serve(listener net.Listener, handler http.Handler) (stop func()) {
	server := &http.Server{
		Handler:     handler,
		ReadTimeout: cmp.Or(env.Hooks.ReadTimeout, 10*time.Second),
		IdleTimeout: time.Minute,
	}

	var serving sync.WaitGroup
	// Serve always returns an error, even after Close.
	serving.Go(func() { _ = server.Serve(listener) })

	return func() {
		_ = server.Close()
		serving.Wait()
	}
}
