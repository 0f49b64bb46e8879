package hook

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/support/chans"
)

// Stream implements "hark run --stream", which saves the cost of starting a
// process for each request. It keeps one program running for each concurrent
// run, and sends it one request after the other. Run is safe for concurrent
// use. Call Close after all runs have ended.
type Stream struct {
	Command Command
	Output  Output
	Lang    text.Lang // of the errors

	// Kubeconfigs provides the file for KUBECONFIG. It may be nil.
	Kubeconfigs Kubeconfigs

	// Namespace is what Kubeconfigs.Acquire gets for each program. It does not follow
	// the requests, because a client loads its kubeconfig only once.
	Namespace string

	// KillAfter is the time between asking a program to end and killing it; 0 or
	// less means process.DefaultKillAfter.
	KillAfter time.Duration

	// hasLostJob is set when a program has left a job that could not finish.
	hasLostJob atomic.Bool

	mu    sync.Mutex    // guards the fields below
	idle  []*streamSlot // not in use by a run; the last one was used last
	slots int           // the number of slots, idle or not
}

// streamSlot holds one program at a time, and its replacement after a crash.
// Only one run uses a slot at a time.
type streamSlot struct {
	number  int              // from 1; the program gets it in HARK_WORKER
	program *residentProgram // nil when there is none

	kubeconfig Kubeconfig // of program, if there is one
}

// Run implements engine.Program. It sends the request and waits for the answer.
// If the program ends without an answer, Run returns an error, and a later
// request starts a new program. There is no pause before that start, because the
// request may be for a healthy object. The queue delays the object that has
// failed.
//
// If ctx ends while Run waits for the answer, Run ends the program, and its
// error wraps the cause of ctx and ErrSilent.
func (s *Stream) Run(ctx context.Context, r *Request) (Result, error) {
	slot := s.acquireSlot()
	defer s.releaseSlot(slot)
	if err := s.ensureRunning(slot); err != nil {
		return Result{}, err
	}

	content, err := slot.program.roundTrip(ctx, r, killAfterOrDefault(s.KillAfter))
	if err == nil {
		return r.resultOfAnswer(content, s.Lang)
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("%w: %w", context.Cause(ctx), ErrSilent)
	}

	// The program has ended, or may still be working on the request. In either
	// case it cannot take another.
	s.dropProgram(slot)
	return Result{}, err
}

// resultOfAnswer converts the text of an answer to the result of a run.
func (r *Request) resultOfAnswer(content []byte, lang text.Lang) (Result, error) {
	hide := r.newRedactor()
	a, err := parseAnswer(content, hide, lang)
	if err != nil {
		return Result{}, err
	}

	hide.redactAnswer(&a)
	return a.toResult(lang)
}

// acquireSlot returns an idle slot, preferably one with a running program. If
// none is idle, it adds one, so the number of slots is limited only by the
// number of concurrent runs.
func (s *Stream) acquireSlot() *streamSlot {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.idle) == 0 {
		s.slots++
		return &streamSlot{number: s.slots}
	}

	// Take the program that was used last, so that few programs do the work.
	best := 0
	for i, candidate := range s.idle {
		if candidate.isRunning() {
			best = i
		}
	}

	slot := s.idle[best]
	s.idle = slices.Delete(s.idle, best, best+1)
	return slot
}

func (s *Stream) releaseSlot(slot *streamSlot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle = append(s.idle, slot)
}

// isRunning reports whether the slot has a program that has not ended.
func (s *streamSlot) isRunning() bool {
	return s.program != nil && !chans.IsClosed(s.program.ended)
}

// dropProgram removes the program of a slot, and terminates it if it is still
// running.
func (s *Stream) dropProgram(slot *streamSlot) {
	slot.program.terminate(killAfterOrDefault(s.KillAfter))
	if slot.program.hasLostJob() {
		s.hasLostJob.Store(true)
	}

	slot.kubeconfig.Release()
	slot.program = nil
}

// ensureRunning starts a program if none is running, and makes sure that it has
// its kubeconfig.
func (s *Stream) ensureRunning(slot *streamSlot) error {
	if slot.isRunning() {
		return slot.kubeconfig.Restore()
	}

	if slot.program != nil {
		// The program has ended between two requests.
		s.dropProgram(slot)
	}

	kubeconfig, err := acquireKubeconfig(s.Kubeconfigs, s.Namespace)
	if err != nil {
		return err
	}
	env := slices.Concat(s.Command.Env, kubeconfig.Env(), []string{
		"HARK_SCHEMA=" + Schema,
		"HARK_STREAM=1",
		"HARK_WORKER=" + strconv.Itoa(slot.number),
	})
	program, err := startResident(s.Command, env, s.Output)
	if err != nil {
		kubeconfig.Release()
		return err
	}

	slot.program = program
	slot.kubeconfig = kubeconfig
	return nil
}

// Close closes the stdin of all programs, and returns when all have ended. It
// ends those that are still running after KillAfter. No run may be in progress.
//
// It returns an error if any program of the Stream has left a job that could not
// finish. Such a job cannot be attributed to a request, so no run has failed for it.
func (s *Stream) Close() error {
	s.mu.Lock()
	idle := s.idle
	s.idle = nil
	s.mu.Unlock()

	var ending sync.WaitGroup
	for _, slot := range idle {
		if slot.program != nil {
			ending.Go(func() {
				slot.program.closeAndWait(killAfterOrDefault(s.KillAfter))
				s.dropProgram(slot)
			})
		}
	}
	ending.Wait()

	if s.hasLostJob.Load() {
		return errJobCutOff(s.Lang)
	}
	return nil
}

// endedError returns the error for a program that ended without an answer.
func endedError(err error, lastOutput string) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return &ExitError{Code: exit.ExitCode(), LastOutput: lastOutput, Err: err}
	}
	if err != nil {
		return err
	}
	return errNoAnswer
}

// ErrSilent is wrapped by the error of Stream.Run if the program did not answer
// in time. Its text asks about flushing, because many languages buffer what
// they write to a pipe.
var ErrSilent = errors.New("no answer with the request's id came in $HARK_RESULT; " +
	"does the program flush it, and is its JSON complete?")

var errNoAnswer = errors.New("the program ended without an answer")
