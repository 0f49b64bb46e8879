package hook

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cli/process"
)

// residentProgram is a running program that answers requests, one at a time.
type residentProgram struct {
	process    *process.Process
	stdin      *os.File
	stderr     *stderrReader
	answers    chan answer   // room for one
	ended      chan struct{} // closed when the program has ended and all its output was passed on
	lastOutput string        // the last lines for the last request; set before ended is closed

	mu      sync.Mutex // guards the fields below
	request *Request   // the request without an answer yet; nil for none
	latest  *Request   // the last request that was sent
}

func startResident(command Command, env []string, output Output) (*residentProgram, error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = read.Close() }() // the program has its own
	r := &residentProgram{stdin: write, answers: make(chan answer, 1), ended: make(chan struct{})}
	stdout := &lineWriter{pass: func(block []byte) { output.Pass(r.currentRequest(), false, block) }, takes: r.handleAnswerLine}
	r.stderr, err = newStderrReader(func(block []byte) { forwardRedactedStderr(output, r.currentRequest(), block) })
	if err != nil {
		_ = write.Close()
		return nil, err
	}
	r.process, err = process.Start(process.Spec{
		Path: command.Path, Args: command.Args, Env: env, Stdin: read, Stdout: stdout, Stderr: r.stderr.write,
	})
	if err != nil {
		_ = write.Close()
		r.stderr.close()
		return nil, err
	}
	go func() {
		defer close(r.ended)
		<-r.process.Ended()
		last := r.stderr.close()
		r.lastOutput = r.currentRequest().lastOutput(last, stdout.last)
	}()
	return r, nil
}

// currentRequest returns the request to which the program's current output belongs: the
// last one that was sent.
func (r *residentProgram) currentRequest() *Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latest
}

// handleAnswerLine handles a line of stdout. It returns true if the line answers the
// current request. Without a request a line is never an answer.
func (r *residentProgram) handleAnswerLine(line []byte) bool {
	a, ok := parseAnswer(line)
	if !ok {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.request == nil {
		return false
	}
	r.request = nil
	r.answers <- a
	return true
}

// roundTrip sends a request and waits for the answer. After an error the program cannot
// be used any more.
func (r *residentProgram) roundTrip(ctx context.Context, request *Request, killAfter time.Duration) (answer, error) {
	if err := r.stderr.flush(ctx); err != nil {
		return answer{}, err
	}
	if err := r.send(ctx, request, killAfter); err != nil {
		r.terminate(killAfter) // it has ended, or does not read its stdin
		return r.lastAnswer()
	}
	select {
	case a := <-r.answers:
		return a, nil
	case <-r.ended:
		return r.lastAnswer()
	case <-ctx.Done():
		return answer{}, context.Cause(ctx)
	}
}

// send writes a request. It returns soon after ctx ends, even if the program does
// not read.
func (r *residentProgram) send(ctx context.Context, request *Request, killAfter time.Duration) error {
	line, err := request.jsonLine()
	if err != nil {
		return err
	}
	r.mu.Lock()
	r.request, r.latest = request, request
	r.mu.Unlock()
	woken := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(woken)
		if r.stdin.SetWriteDeadline(time.Unix(1, 0)) != nil {
			r.process.Terminate(killAfter) // this system has no deadlines for pipes
		}
	})
	_, err = r.stdin.Write(line)
	if !stop() {
		<-woken
	}
	return err
}

// lastAnswer returns the answer of a program that has ended, or the error with
// which it ended.
func (r *residentProgram) lastAnswer() (answer, error) {
	select {
	case a := <-r.answers:
		return a, nil
	default:
	}
	return answer{}, endedError(r.process.Err(), r.lastOutput)
}

// terminate ends the program.
func (r *residentProgram) terminate(killAfter time.Duration) {
	_ = r.stdin.Close()
	r.process.Terminate(killAfter)
	<-r.ended
}

// closeAndWait closes the program's stdin. If the program has not ended after killAfterOrDefault,
// closeAndWait ends it.
func (r *residentProgram) closeAndWait(killAfter time.Duration) {
	_ = r.stdin.Close()
	select {
	case <-r.ended:
	case <-time.After(killAfter):
		r.terminate(killAfter)
	}
}
