package hook

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"time"
)

// Output receives the output of programs in whole lines. Its methods must be safe
// for concurrent use. A slow one slows the program down.
type Output interface {
	// Pass receives complete lines that the program wrote to stdout or stderr while
	// it handled r. r is nil before the first request.
	Pass(r *Request, stderr bool, lines []byte)

	// Warn reports a mistake of the program. The mistake changes no result.
	Warn(Warning)
}

// The values of the argument stderr of Output.Pass.
const (
	fromStdout = false
	fromStderr = true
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

// outputReader reads stdout or stderr of a program that answers one request
// after the other. Answers have their own pipe, so an answer can overtake the
// lines before it. This process therefore writes a mark into the program's
// output between two requests: the lines before it belong to the first one.
type outputReader struct {
	read, write *os.File
	mark        []byte        // a zero byte and random text
	marks       chan struct{} // gets a value for each mark that was read; room for one
	ended       chan struct{}
	lines       lineWriter // for the reading goroutine until ended
}

func newOutputReader(lines lineWriter) (*outputReader, error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}

	o := &outputReader{
		read:  read,
		write: write,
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
	defer o.lines.close()

	// begun is the number of bytes at the front of the buffer that are left
	// from the last read.
	buffer, begun := make([]byte, 32<<10), 0
	for {
		n, err := o.read.Read(buffer[begun:])
		rest := buffer[:begun+n]

		for {
			before, after, marked := bytes.Cut(rest, o.mark)
			if !marked {
				break
			}

			// A mark ends the output of a request, even in the middle of a line.
			// Writing to lines never fails.
			_, _ = o.lines.Write(before)
			o.lines.close()
			o.lines.last = nil
			o.marks <- struct{}{}
			rest = after
		}

		// A mark may be split between two reads, so hold back what could be its
		// beginning. Only the first byte of a mark is zero.
		begun = 0
		at := bytes.LastIndexByte(rest, 0)
		mayEndInMark := at >= 0 && bytes.HasPrefix(o.mark, rest[at:])
		if err == nil && mayEndInMark {
			begun = len(rest) - at
		}
		_, _ = o.lines.Write(rest[:len(rest)-begun])
		if err != nil {
			return
		}
		copy(buffer, rest[len(rest)-begun:])
	}
}

// flush returns when all output that the program has written so far has been
// passed on. It returns the cause of ctx if that ends first.
func (o *outputReader) flush(ctx context.Context) error {
	if _, err := o.write.Write(o.mark); err != nil {
		// The program has ended, which the caller will notice.
		return nil
	}

	select {
	case <-o.marks:
	case <-o.ended:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// close waits until all output of an ended program has been passed on.
func (o *outputReader) close() {
	_ = o.write.Close()
	timer := time.AfterFunc(linger, func() { _ = o.read.Close() })
	defer timer.Stop()
	<-o.ended
	_ = o.read.Close()
}
