package hook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cli/process"
)

// Exit codes with a special meaning.
const (
	exitAgain = 75
	exitPark  = 100
)

// ExitError is returned when the program failed.
type ExitError struct {
	// Code is the exit code, or -1 if a signal ended the program. Err then names the
	// signal.
	Code int
	// LastOutput has the program's last lines on stderr, or else on stdout, without the values of
	// the run's Secret.
	LastOutput string
	Err        error
}

// Error implements error.
func (e *ExitError) Error() string {
	how := e.Err.Error()
	if e.Code >= 0 {
		how = fmt.Sprintf("exit code %d", e.Code)
	}
	if e.LastOutput != "" {
		how += ": " + e.LastOutput
	}
	return how
}

// Unwrap returns the system's error.
func (e *ExitError) Unwrap() error { return e.Err }

// Output receives the output of programs in whole lines. Its methods must be safe
// for concurrent use. A slow one slows the program down.
type Output interface {
	// Pass receives complete lines that the program wrote to stdout or stderr while
	// it handled r.
	Pass(r *Request, stderr bool, lines []byte)
}

// Once starts a program for each request. It is safe for concurrent use.
type Once struct {
	Command Command
	Output  Output
	// KillAfter is the time between asking a program to end and killing it; 0 or
	// less means process.DefaultKillAfter.
	KillAfter time.Duration
}

// Run implements engine.Program. It starts the program and waits for its end. When
// ctx ends, it ends the program with all its processes, and returns the cause of
// ctx.
func (o *Once) Run(ctx context.Context, r *Request) (Result, error) {
	request, err := r.jsonLine()
	if err != nil {
		return Result{}, err
	}
	args, err := o.Command.ArgsFor(r.Key)
	if err != nil {
		return Result{}, err
	}
	stdout := &lineWriter{pass: func(block []byte) { o.Output.Pass(r, false, block) }, holds: isResult}
	stderr := &lineWriter{pass: func(block []byte) { forwardRedactedStderr(o.Output, r, block) }}
	p, err := process.Start(process.Spec{
		Path: o.Command.Path, Args: args, Env: slices.Concat(o.Command.Env, r.environment()),
		Stdin: bytes.NewReader(request), Stdout: stdout, Stderr: stderr,
	})
	if err != nil {
		return Result{}, err
	}
	err = p.Wait(ctx, killAfterOrDefault(o.KillAfter))
	stderr.close()
	a, _ := parseAnswer(stdout.close())
	r.redactAnswer(&a)
	return resultOfExit(err, a, r.lastOutput(stderr.last, stdout.last))
}

func killAfterOrDefault(d time.Duration) time.Duration {
	if d <= 0 {
		return process.DefaultKillAfter
	}
	return d
}

// isResult reports whether a line may be the program's result. Such a line is held
// back until it is known whether it is the last one.
func isResult(line []byte) bool {
	a, ok := parseAnswer(line)
	return ok && a.isResult()
}

// resultOfExit converts the end of a program to the result of a run. a is the result
// that the program wrote, if any.
func resultOfExit(err error, a answer, lastOutput string) (Result, error) {
	exit, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil:
		return a.toResult()
	case !exited:
		return Result{}, err
	}
	failed := &ExitError{Code: exit.ExitCode(), LastOutput: lastOutput, Err: err}
	switch {
	case failed.Code == exitAgain:
		return Result{}, ErrAgain
	case failed.Code == exitPark && a.Park != nil && *a.Park != "":
		return a.toResult()
	case failed.Code == exitPark:
		return Result{}, &ParkError{Reason: failed.Error(), Err: failed}
	}
	return Result{}, failed
}
