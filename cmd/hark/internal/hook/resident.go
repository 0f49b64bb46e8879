package hook

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/text/transform"

	"github.com/gocampus/hark/cmd/hark/internal/process"
	"github.com/gocampus/hark/internal/support/chans"
)

// residentProgram is one process of a Stream. It stays alive between requests,
// and answers them one at a time. roundTrip writes a request to its stdin,
// while three goroutines read its stdout, its stderr, and the pipe for its
// answers.
type residentProgram struct {
	// Set by startResident.
	output         Output
	process        *process.Process
	stdin          *os.File
	stdout, stderr *outputReader
	results        *resultPipe

	// line is the buffer that send reuses, because related objects make a request large.
	line []byte

	// answers receives the text of the answer to the open request, which is the
	// one that has been sent and not answered. Only one request is open at a
	// time, and the channel has room for its answer, so the sender does not
	// block.
	answers chan []byte

	// ended is closed when the program has ended, and all that it wrote has
	// been read.
	ended chan struct{}

	// lastOutput holds the last lines that were printed for the last request. It
	// is set before ended is closed.
	lastOutput string

	// skipStdoutCheck turns warnOfAnswerOnStdout off. It is set once the program
	// has answered properly, or once the warning has been given.
	skipStdoutCheck atomic.Bool

	mu sync.Mutex // guards the fields below

	// openID is the id of the request that waits for its answer; "" for none.
	// send sets it, and the first answer with that id clears it.
	openID string

	latest *Request // the last request that was sent, or nil before the first
	hide   redactor // hides the Secrets of latest
}

// startResident starts a program. Its output and result pipes are closed when
// it ends.
func startResident(command Command, env []string, output Output) (*residentProgram, error) {
	r := &residentProgram{
		output:  output,
		hide:    redactorOf(),
		answers: make(chan []byte, 1),
		ended:   make(chan struct{}),
	}
	if err := r.start(command, env); err != nil {
		r.closePipes()
		return nil, err
	}

	go func() {
		defer close(r.ended)
		<-r.process.Ended()
		r.closePipes()
		_, hide := r.currentRequest()
		r.lastOutput = hide.lastOutput(r.stderr.lines.last, r.stdout.lines.last)
	}()
	return r, nil
}

// start opens the pipes and starts the process. After an error, the caller must
// call closePipes.
func (r *residentProgram) start(command Command, env []string) (err error) {
	r.stdout, err = newOutputReader(lineWriter{
		pass:    r.passStdout,
		inspect: r.warnOfAnswerOnStdout,
	})
	if err != nil {
		return err
	}
	r.stderr, err = newOutputReader(lineWriter{pass: r.passStderr})
	if err != nil {
		return err
	}

	r.results, err = openResultPipe(r.readAnswers)
	if err != nil {
		return err
	}

	requests, stdin, err := os.Pipe()
	if err != nil {
		return err
	}

	// The program gets its own copy of this end.
	defer func() { _ = requests.Close() }()

	r.process, err = process.Start(process.Spec{
		Path:   command.Path,
		Args:   command.Args,
		Env:    slices.Concat(env, []string{resultVariable + "=" + r.results.path}),
		Stdin:  requests,
		Stdout: r.stdout.pipe.WriteEnd,
		Stderr: r.stderr.pipe.WriteEnd,
	})
	if err != nil {
		_ = stdin.Close()
		return err
	}
	r.stdin = stdin
	return nil
}

// closePipes reads the rest of the program's answers and output, and closes
// these pipes.
func (r *residentProgram) closePipes() {
	// Close them in parallel, because each may take as long as linger.
	var closing sync.WaitGroup
	if r.results != nil {
		closing.Go(r.results.close)
	}
	if r.stdout != nil {
		closing.Go(r.stdout.close)
	}
	if r.stderr != nil {
		closing.Go(r.stderr.close)
	}
	closing.Wait()
}

// currentRequest returns the request to which the program's current output
// belongs: the last one that was sent. It also returns its redactor.
func (r *residentProgram) currentRequest() (*Request, redactor) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latest, r.hide
}

// passStdout passes on lines of stdout unchanged.
func (r *residentProgram) passStdout(block []byte) {
	request, _ := r.currentRequest()
	r.output.Pass(request, Stdout, block)
}

// passStderr passes on lines of stderr, without the values of the current
// request's Secrets.
func (r *residentProgram) passStderr(block []byte) {
	request, hide := r.currentRequest()
	r.output.Pass(request, Stderr, hide.stderr(block))
}

// warnOfAnswerOnStdout warns once if a program that has never answered prints
// an answer to stdout. Its author has probably overlooked HARK_RESULT, and the
// request would otherwise time out without a hint.
func (r *residentProgram) warnOfAnswerOnStdout(line []byte) {
	if r.skipStdoutCheck.Load() || !looksLikeAnswer(line) {
		return
	}
	r.skipStdoutCheck.Store(true)
	r.output.Warn(AnswerOnStdout)
}

// readAnswers reads the result pipe to its end.
func (r *residentProgram) readAnswers(pipe io.Reader) {
	// The buffer has room beyond maxAnswer, so that an answer which is too long
	// still becomes a token, and parseAnswer can reject it.
	scanner := bufio.NewScanner(transform.NewReader(pipe, newTextDecoder()))
	scanner.Buffer(nil, 2*maxAnswer)
	scanner.Split(splitAnswers)

	for scanner.Scan() {
		if isAnswer := r.claimAnswer(scanner.Bytes()); !isAnswer {
			r.output.Warn(StrayAnswer)
			continue
		}
		r.skipStdoutCheck.Store(true)
		r.answers <- bytes.Clone(scanner.Bytes())
	}
}

// claimAnswer returns true if text is the answer to the open request, which is
// then no longer open. It searches the text for the id instead of parsing it,
// so that a malformed answer fails its request at once, and not by a timeout.
func (r *residentProgram) claimAnswer(text []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.openID == "" || !bytes.Contains(text, []byte(r.openID)) {
		return false
	}
	r.openID = ""
	return true
}

// roundTrip sends a request and returns the text of the answer. After an error
// the program cannot be used any more.
func (r *residentProgram) roundTrip(
	ctx context.Context, request *Request, killAfter time.Duration,
) ([]byte, error) {
	// What has been printed so far belongs to the previous request.
	if err := r.flushOutput(ctx); err != nil {
		return nil, err
	}

	if err := r.send(ctx, request, killAfter); err != nil {
		// The program has ended, or does not read its stdin. It may have answered
		// all the same.
		r.terminate(killAfter)
		return r.lastAnswer()
	}

	select {
	case text := <-r.answers:
		// The answer may have overtaken the output, which is to be printed before
		// the result of the run.
		return text, r.flushOutput(ctx)
	case <-r.ended:
		return r.lastAnswer()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// flushOutput returns when all that the program has printed so far has been
// passed on.
func (r *residentProgram) flushOutput(ctx context.Context) error {
	if err := r.stdout.flush(ctx); err != nil {
		return err
	}
	return r.stderr.flush(ctx)
}

// send writes a request with a new id. It returns soon after ctx ends, even if
// the program does not read.
func (r *residentProgram) send(
	ctx context.Context, request *Request, killAfter time.Duration,
) error {
	identified := *request
	identified.ID = rand.Text()
	line, err := identified.appendLine(r.line[:0])
	if err != nil {
		return err
	}
	r.line = line

	// Open the request before writing it, because the answer may come at once.
	hide := request.newRedactor()
	r.mu.Lock()
	r.hide = hide
	r.openID = identified.ID
	r.latest = request
	r.mu.Unlock()

	return r.writeStdin(ctx, line, killAfter)
}

// writeStdin writes a line to the program, and gives up when ctx ends.
func (r *residentProgram) writeStdin(
	ctx context.Context, line []byte, killAfter time.Duration,
) error {
	// A deadline in the past interrupts a blocked write. On a system without
	// deadlines for pipes, ending the program does.
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(interrupted)
		if err := r.stdin.SetWriteDeadline(time.Unix(1, 0)); err != nil {
			r.process.Terminate(killAfter)
		}
	})
	_, err := r.stdin.Write(line)

	// If the function has begun, wait for it, so that it does not outlive the
	// call.
	if !stop() {
		<-interrupted
	}
	return err
}

// lastAnswer returns the answer of a program that has ended, or else the error
// with which it ended. A program may answer and exit at once, and its answer
// still counts if the exit is noticed first.
func (r *residentProgram) lastAnswer() ([]byte, error) {
	select {
	case text := <-r.answers:
		return text, nil
	default:
	}
	return nil, endedError(r.process.Err(), r.lastOutput)
}

// hasLostJob reports whether the program has exited with 0, and left a job that
// could not finish. It must not be called before ended is closed.
func (r *residentProgram) hasLostJob() bool {
	isCutOff := r.process.HasCutOffJob() || r.stdout.wasKeptOpen || r.stderr.wasKeptOpen
	return r.process.Err() == nil && isCutOff
}

// terminate asks the program to end, kills it if it is still running after
// killAfter, and waits until its output has been read.
func (r *residentProgram) terminate(killAfter time.Duration) {
	_ = r.stdin.Close()
	if !chans.IsClosed(r.process.Ended()) {
		r.process.Terminate(killAfter)
	}
	<-r.ended
}

// closeAndWait closes the program's stdin, and waits for its end, but no longer
// than limit.
func (r *residentProgram) closeAndWait(limit time.Duration) {
	_ = r.stdin.Close()
	select {
	case <-r.ended:
	case <-time.After(limit):
	}
}
