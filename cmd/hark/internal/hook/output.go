package hook

import (
	"bytes"
	"context"
	"crypto/rand"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/process"
)

// Output receives the output of programs in whole lines. Its methods must be
// safe for concurrent use. A slow one slows the program down.
type Output interface {
	// Pass receives complete lines that the program wrote to stdout or stderr
	// while it handled r. r is nil for what the program of a Stream writes before
	// its first request. Pass must not keep lines.
	Pass(r *Request, from Channel, lines []byte)

	// Warn reports a mistake of the program. The mistake changes no result.
	Warn(Warning)
}

// Channel says where a program wrote its output.
type Channel uint8

// The channels of a program.
const (
	Stdout Channel = iota
	Stderr
)

// Warning is a way in which a program breaks the protocol.
type Warning int

const (
	// AnswerOnStdout means that a line on stdout looks like an answer, and the
	// program has given no real one.
	AnswerOnStdout Warning = iota

	// StrayAnswer means that an answer lacks the id of the open request, and
	// was ignored.
	StrayAnswer
)

// linger limits how long a pipe is read after the program has ended, if another
// process keeps it open.
const linger = time.Second

// outputReader reads stdout or stderr of a program that Stream keeps running.
//
// Each line should be attributed to the request that caused it. But answers
// have their own pipe, so an answer can overtake the lines that were printed
// before it. Between two requests, flush therefore writes a mark into the same
// pipe as the program, and waits until the mark has been read. All lines before
// the mark belong to the earlier request.
type outputReader struct {
	// Both the program and flush write to the pipe.
	pipe *process.OutputPipe

	// mark is a zero byte followed by random text, so that the program's output
	// does not contain it by chance.
	mark  []byte
	marks chan struct{} // gets a value for each mark that was read; room for one

	// lines belongs to forwardLines, until that returns and closes ended.
	lines lineWriter
	ended chan struct{}

	// wasKeptOpen is set by close if another process could still write to the pipe.
	wasKeptOpen bool
}

// newOutputReader creates a pipe, and starts a goroutine that copies it to
// lines until close is called.
func newOutputReader(lines lineWriter) (*outputReader, error) {
	pipe, err := process.NewOutputPipe()
	if err != nil {
		return nil, err
	}

	o := &outputReader{
		pipe:  pipe,
		mark:  []byte("\x00" + rand.Text()),
		marks: make(chan struct{}, 1),
		ended: make(chan struct{}),
		lines: lines,
	}
	go o.forwardLines()
	return o, nil
}

// forwardLines passes lines on until the pipe ends.
func (o *outputReader) forwardLines() {
	defer close(o.ended)
	defer o.lines.endLine()

	buffer := make([]byte, 32<<10)
	held := 0 // bytes at the front of buffer that are left from the last read
	for {
		n, err := o.pipe.Read(buffer[held:])
		rest := o.forwardMarked(buffer[:held+n])
		if err != nil {
			_, _ = o.lines.Write(rest) // it never fails
			return
		}

		// A mark may be split between two reads, so hold back what could be its
		// beginning.
		output, partialMark := o.cutPartialMark(rest)
		_, _ = o.lines.Write(output)
		held = copy(buffer, partialMark)
	}
}

// forwardMarked passes on the output before each mark in data, and tells flush
// of the mark. It returns what follows the last one.
func (o *outputReader) forwardMarked(data []byte) (rest []byte) {
	for {
		before, after, found := bytes.Cut(data, o.mark)
		if !found {
			return data
		}

		// A mark ends the output of a request, even in the middle of a line.
		_, _ = o.lines.Write(before)
		o.lines.endLine()

		// The error of a later request must not quote these lines.
		o.lines.last = nil
		o.marks <- struct{}{}
		data = after
	}
}

// cutPartialMark splits off the end of data if a mark begins that way.
func (o *outputReader) cutPartialMark(data []byte) (output, partialMark []byte) {
	// Only the first byte of a mark is zero.
	at := bytes.LastIndexByte(data, 0)
	if at < 0 || !bytes.HasPrefix(o.mark, data[at:]) {
		return data, nil
	}
	return data[:at], data[at:]
}

// flush returns when all output that the program has written so far has been
// passed on. It returns the cause of ctx if that ends first, and must not be
// called again after that, because its mark may still arrive.
func (o *outputReader) flush(ctx context.Context) error {
	// The write blocks while the pipe is full. A deadline cannot interrupt it,
	// because starting the program has put this end into blocking mode. So it has
	// its own goroutine, which ends at the latest when the pipe is closed.
	failed := make(chan struct{})
	go func() {
		if _, err := o.pipe.WriteEnd.Write(o.mark); err != nil {
			close(failed)
		}
	}()

	select {
	case <-failed:
		// The program has ended, which the caller will notice.
	case <-o.marks:
	case <-o.ended:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// close waits until all output of an ended program has been passed on.
func (o *outputReader) close() {
	o.wasKeptOpen = o.pipe.Finish()
	<-o.ended
}
