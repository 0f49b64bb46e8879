package process

import (
	"bytes"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// maxLateOutput limits the bytes that are kept after a program has ended. That is
// more than a pipe holds, so only a process that outlives the program can
// exceed it.
const maxLateOutput = 2 << 20

// OutputPipe carries stdout or stderr of a program. Unlike a plain pipe, it ends
// soon after the program does, even if a child of the program keeps it open.
// Unlike exec.Cmd.WaitDelay, it loses nothing if its reader is slow.
type OutputPipe struct {
	WriteEnd *os.File // for the program
	readEnd  *os.File

	mu     sync.Mutex // held while source is read
	source io.Reader  // readEnd, or after Finish the bytes that were left in it
}

// NewOutputPipe returns an open pipe. Call Finish to release it.
func NewOutputPipe() (*OutputPipe, error) {
	readEnd, writeEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	return &OutputPipe{WriteEnd: writeEnd, readEnd: readEnd, source: readEnd}, nil
}

// Read implements io.Reader. Any error means that the output has ended.
func (p *OutputPipe) Read(buffer []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.source.Read(buffer)
}

// Finish closes the pipe of a program that has ended, and keeps the unread output
// for Read. It waits up to a second for other processes that still write to it,
// and returns true if it has closed the pipe before they did.
func (p *OutputPipe) Finish() (wasKeptOpen bool) {
	_ = p.WriteEnd.Close()

	// Closing this end interrupts a read that waits for such a process.
	timer := time.AfterFunc(linger, func() { _ = p.readEnd.Close() })
	defer timer.Stop()

	p.mu.Lock()
	defer p.mu.Unlock()
	rest, err := io.ReadAll(io.LimitReader(p.source, maxLateOutput))
	p.source = bytes.NewReader(rest)
	_ = p.readEnd.Close()
	return err != nil || len(rest) == maxLateOutput
}

// outputCopier copies the output of a program to writers that are not files.
type outputCopier struct {
	pipes   []*OutputPipe
	running sync.WaitGroup

	wasKeptOpen atomic.Bool // set by finish if that is true of any pipe
}

// connect returns what the program must write to, so that w gets its output.
func (c *outputCopier) connect(w io.Writer) (io.Writer, error) {
	if _, isFile := w.(*os.File); isFile || w == nil {
		return w, nil
	}

	pipe, err := NewOutputPipe()
	if err != nil {
		return nil, err
	}
	c.pipes = append(c.pipes, pipe)
	c.running.Go(func() { _, _ = io.Copy(w, pipe) }) // see Spec.Stdout
	return pipe.WriteEnd, nil
}

// finish returns when the writers have all output of a program that has ended.
func (c *outputCopier) finish() {
	for _, pipe := range c.pipes {
		c.running.Go(func() {
			if wasKeptOpen := pipe.Finish(); wasKeptOpen {
				c.wasKeptOpen.Store(true)
			}
		})
	}
	c.running.Wait()
}
