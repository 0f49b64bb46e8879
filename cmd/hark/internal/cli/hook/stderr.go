package hook

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"time"
)

// linger limits how long stderr is read after the program has ended, if another
// process keeps it open.
const linger = time.Second

// stderrReader reads the standard error of a program that answers one request after the
// other. Stdout and stderr are two pipes, so an answer can overtake the lines before it.
// This process therefore writes a mark into the program's stderr between two requests:
// the lines before it belong to the first one.
type stderrReader struct {
	read, write *os.File
	mark        []byte        // a zero byte and random text
	marks       chan struct{} // gets a value for each mark that was read; room for one
	ended       chan struct{}
	lines       lineWriter // for the reading goroutine until ended
}

func newStderrReader(pass func(block []byte)) (*stderrReader, error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	e := &stderrReader{
		read: read, write: write, mark: []byte("\x00" + rand.Text()),
		marks: make(chan struct{}, 1), ended: make(chan struct{}), lines: lineWriter{pass: pass},
	}
	go e.forwardLines()
	return e, nil
}

// forwardLines passes lines on until the pipe ends.
func (e *stderrReader) forwardLines() {
	defer close(e.ended)
	defer e.lines.close()
	buffer, begun := make([]byte, 32<<10), 0 // begun is the number of bytes that may be the beginning of a mark
	for {
		n, err := e.read.Read(buffer[begun:])
		rest := buffer[:begun+n]
		for {
			before, after, marked := bytes.Cut(rest, e.mark)
			if !marked {
				break
			}
			_, _ = e.lines.Write(before) // never fails
			e.lines.close()
			e.lines.last = nil
			e.marks <- struct{}{}
			rest = after
		}
		begun = 0
		if at := bytes.LastIndexByte(rest, 0); err == nil && at >= 0 && bytes.HasPrefix(e.mark, rest[at:]) {
			begun = len(rest) - at
		}
		_, _ = e.lines.Write(rest[:len(rest)-begun])
		if err != nil {
			return
		}
		copy(buffer, rest[len(rest)-begun:])
	}
}

// flush returns when all output that the program has written so far has been
// passed on. It returns the cause of ctx if that ends first.
func (e *stderrReader) flush(ctx context.Context) error {
	if _, err := e.write.Write(e.mark); err != nil {
		return nil // the program has ended, which the caller will see
	}
	select {
	case <-e.marks:
	case <-e.ended:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// close waits until all output of an ended program has been passed on. It returns
// the last lines for the last request.
func (e *stderrReader) close() (last []string) {
	_ = e.write.Close()
	timer := time.AfterFunc(linger, func() { _ = e.read.Close() })
	defer timer.Stop()
	<-e.ended
	_ = e.read.Close()
	return e.lines.last
}
