package process

import (
	"context"
	"errors"
	"io"
	"os/exec"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// DefaultKillAfter is the usual killAfter for Wait and Terminate: the time
	// between asking a program to end and killing it.
	DefaultKillAfter = 5 * time.Second

	// linger is the time that other processes get to end by themselves after the
	// program has ended, and so limits how long their output is read.
	linger = time.Second

	// leftoverGrace is the time that leftovers get to end before they are killed.
	// Leftovers are the processes of a group that outlive its program.
	leftoverGrace = 500 * time.Millisecond

	// pollPause is the time between two checks of a group whose program has ended.
	// The system does not report the end of a group.
	pollPause = 5 * time.Millisecond

	// slowPollPause replaces pollPause in a wait that may take seconds, because a
	// check looks at every process of the machine.
	slowPollPause = 50 * time.Millisecond
)

// Spec describes a program to run. Args does not contain the program's name. No
// shell is involved.
type Spec struct {
	Path string
	Args []string

	// Env is the complete environment. As in os/exec, nil means that of this
	// process.
	Env []string

	// Stdin is the program's input; nil means empty. It is no error if the program
	// does not read it.
	Stdin io.Reader

	// Stdout and Stderr receive the output, each from one goroutine. Nil discards
	// it. They must be different writers, whose writes may block but must not fail.
	Stdout, Stderr io.Writer

	// AfterJobs, unless it is nil, is called once when the group has ended, and so
	// have the jobs that have left it with setsid. That may be long after Wait has
	// returned. It is also called if the program cannot be started. A job that closes
	// the descriptors which it has inherited is not waited for: see ValuesInUse.
	AfterJobs func()
}

// Process is a started program together with its group: all the processes that
// it starts. Its methods are safe for concurrent use.
type Process struct {
	cmd    *exec.Cmd
	group  group
	output outputCopier
	jobs   jobWatcher
	ended  chan struct{} // closed when the whole group has ended
	err    error         // how the program ended; valid once ended is closed

	// hasCutOffJob is the result of HasCutOffJob; valid once ended is closed.
	hasCutOffJob bool

	// isTerminating is set from the moment when Terminate asks the group to end
	// until it has killed the group.
	isTerminating atomic.Bool
}

// Start starts a program. After an error nothing is left running.
func Start(s Spec) (*Process, error) {
	cmd := exec.Command(s.Path, s.Args...)
	cmd.Env = s.Env
	cmd.Stdin = s.Stdin
	cmd.WaitDelay = linger

	p := &Process{cmd: cmd, ended: make(chan struct{})}
	started := make(chan error, 1)
	go p.run(s, started)
	if err := <-started; err != nil {
		<-p.ended
		return nil, err
	}
	return p, nil
}

// run starts the program, sends the error of the start or nil to started, and
// waits for the end of the group.
func (p *Process) run(s Spec, started chan<- error) {
	defer close(p.ended)
	if s.AfterJobs != nil {
		defer p.jobs.afterEnd(s.AfterJobs)
	}

	// On Linux the kernel kills the program when its parent dies, and takes the
	// parent to be the thread that started it. Keep that thread until the program
	// has ended, or another goroutine could lock the thread and end it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	err := p.start(s)
	started <- err
	if err != nil {
		p.output.finish()
		return
	}

	p.err = p.cmd.Wait()
	if errors.Is(p.err, exec.ErrWaitDelay) {
		// The exit code was 0, but another process keeps the input open.
		p.err = nil
	}

	// A shell ends as soon as Terminate asks it to, but its children may use the
	// whole time until the kill. They need their output meanwhile, and may take a
	// second signal as the order to give up.
	for p.isTerminating.Load() && p.group.hasLeftovers() {
		time.Sleep(slowPollPause)
	}

	defer p.group.release()
	deadline := time.Now().Add(linger)
	p.output.finish()

	// After a failure, nothing depends on whether the leftovers end by themselves.
	if p.err != nil {
		deadline = time.Now()
	}
	hasLeftovers := !p.awaitLeftovers(deadline)
	p.hasCutOffJob = hasLeftovers || p.output.wasKeptOpen.Load()
	if hasLeftovers {
		p.endLeftovers()
	}
}

// awaitLeftovers waits until the group is empty, and returns false if it is not
// by the deadline. A helper that the program has just killed needs a moment to
// end, and so does a job to leave the group with setsid.
func (p *Process) awaitLeftovers(deadline time.Time) (isEmpty bool) {
	for p.group.hasLeftovers() {
		if !time.Now().Before(deadline) {
			return false
		}
		time.Sleep(pollPause)
	}
	return true
}

func (p *Process) start(s Spec) (err error) {
	p.cmd.Stdout, err = p.output.connect(s.Stdout)
	if err != nil {
		return err
	}
	p.cmd.Stderr, err = p.output.connect(s.Stderr)
	if err != nil {
		return err
	}
	if s.AfterJobs != nil {
		if err := p.jobs.connect(p.cmd); err != nil {
			return err
		}
	}
	return p.group.start(p.cmd)
}

// endLeftovers ends the remaining processes of the group and waits for them. It
// gives up on a process that hangs in the kernel.
func (p *Process) endLeftovers() {
	// The processes get one grace period to end by themselves, and a second one
	// to die after they were killed.
	p.group.terminate()
	asked := time.Now()
	for p.group.hasLeftovers() && time.Since(asked) < 2*leftoverGrace {
		if time.Since(asked) > leftoverGrace {
			p.group.kill()
		}
		time.Sleep(pollPause)
	}
}

// Ended returns a channel that is closed when the program and its whole group
// have ended. A leftover process that does not die when it is killed delays
// that only briefly.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Err returns the program's result: nil for exit code 0, an *exec.ExitError, or
// an error of copying its input. It must not be called before Ended
// is closed.
func (p *Process) Err() error { return p.err }

// HasCutOffJob reports whether a process outlived the program, and was ended or
// lost its output for that reason. The second also happens to a process outside
// the group, and its next write normally kills it. HasCutOffJob must not be
// called before Ended is closed.
func (p *Process) HasCutOffJob() bool { return p.hasCutOffJob }

// Wait waits for the end of the group and returns Err. If ctx ends first, it asks
// the group to end (SIGTERM, on Windows CTRL_BREAK), kills it after killAfter, and
// returns the cause of ctx.
func (p *Process) Wait(ctx context.Context, killAfter time.Duration) error {
	select {
	case <-p.ended:
		return p.err
	case <-ctx.Done():
		p.Terminate(killAfter)
		return context.Cause(ctx)
	}
}

// Terminate asks the group to end, kills it after killAfter, and returns when
// it has ended.
func (p *Process) Terminate(killAfter time.Duration) {
	p.isTerminating.Store(true)
	p.group.terminate()

	timer := time.NewTimer(killAfter)
	defer timer.Stop()
	select {
	case <-p.ended:
	case <-timer.C:
		p.group.kill()
		p.isTerminating.Store(false)
		<-p.ended
	}
}

// Kill kills the group and does not wait.
func (p *Process) Kill() { p.group.kill() }
