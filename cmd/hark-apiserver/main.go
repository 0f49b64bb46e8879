// Command hark-apiserver runs a Kubernetes API server in memory, for tests. Under the names
// kube-apiserver and etcd it replaces these programs for controller-runtime's envtest.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/binaries"
	"github.com/gocampus/hark/internal/program/console"
)

// The exit codes.
const (
	exitDone  = 0
	exitError = 1
	exitUsage = 2
)

func main() {
	if binaries.ProgramName(os.Args) != "" {
		binaries.Exit(runKubeAPIServer(binaries.Context(), os.Args[1:]))
	}
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, _ := signal.NotifyContext(context.Background(), signals...)
	context.AfterFunc(ctx, func() { signal.Reset(os.Interrupt) }) // a second Ctrl+C ends it at once
	signal.Ignore(syscall.SIGPIPE)                                // the write fails, and the kubeconfig is removed
	klog.SetSlogLogger(slog.New(slog.DiscardHandler))
	s := &session{in: os.Stdin, out: os.Stdout, err: os.Stderr, getenv: os.Getenv}
	os.Exit(s.run(ctx, os.Args[1:]))
}

// session is one invocation.
type session struct {
	in       io.Reader
	out, err io.Writer
	getenv   func(string) string
	lang     string // the value of --lang
}

// run runs the command until it is done or ctx ends, and returns the exit code.
func (s *session) run(ctx context.Context, args []string) int {
	// The language is needed before the other flags are defined. parseFlags reports errors.
	early := s.newFlagSet()
	early.ParseErrorsAllowlist.UnknownFlags = true
	_ = early.Parse(args)
	var err error
	if early.Arg(0) == "envtest" {
		err = s.runEnvtest(args)
	} else {
		err = s.runServer(ctx, args)
	}
	if err == nil || errors.Is(err, pflag.ErrHelp) || console.ReaderGone(err) {
		return exitDone
	}
	fmt.Fprintln(s.err, "error:", err)
	f, ok := errors.AsType[*failure](err)
	if !ok {
		return exitError
	}
	fmt.Fprintln(s.err, "try:", f.try)
	return f.code
}

// localize formats a text in the user's language.
func (s *session) localize(english, chinese string, args ...any) string {
	if console.DetectLanguage(s.lang, s.getenv) == "zh" {
		return fmt.Sprintf(chinese, args...)
	}
	return fmt.Sprintf(english, args...)
}

// failure is an error with advice and an exit code.
type failure struct {
	code         int
	message, try string
}

func (f *failure) Error() string { return f.message }

func newFailure(message, try string) error { return &failure{exitError, message, try} }

func usageError(message, try string) error { return &failure{exitUsage, message, try} }
