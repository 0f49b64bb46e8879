//go:build unix

package hook

import (
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gocampus/hark/cmd/hark/internal/process"
)

// resultPipe carries the answers of a program that Stream keeps running. On
// Unix it is a FIFO in a private directory. The program finds its path in
// HARK_RESULT, and may keep it open, or open it for each answer.
type resultPipe struct {
	path   string
	reader *os.File

	// writer is never written to. It is kept open because a FIFO reports EOF
	// whenever it has no writer, as it would between two answers.
	writer *os.File

	// ended is closed when the read function of openResultPipe has returned.
	ended chan struct{}
}

// openResultPipe creates the pipe, and calls read once, in a goroutine. The
// reader ends only after close has been called.
func openResultPipe(read func(io.Reader)) (*resultPipe, error) {
	dir, err := process.TempDir()
	if err != nil {
		return nil, err
	}

	p := &resultPipe{path: filepath.Join(dir, "result"), ended: make(chan struct{})}
	if err := p.openEnds(); err != nil {
		_ = process.RemoveTempDir(dir)
		return nil, err
	}

	go func() {
		defer close(p.ended)
		read(p.reader)
	}()
	return p, nil
}

// openEnds creates the FIFO and opens both of its ends.
func (p *resultPipe) openEnds() (err error) {
	if err := unix.Mkfifo(p.path, 0o600); err != nil {
		return &os.PathError{Op: "mkfifo", Path: p.path, Err: err}
	}

	// Opening one end of a FIFO blocks until the other end is open. O_RDWR avoids
	// that for the writer, and the reader then finds a writer.
	p.writer, err = os.OpenFile(p.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}

	p.reader, err = os.Open(p.path)
	if err != nil {
		_ = p.writer.Close()
	}
	return err
}

// close removes the pipe. Call it after the program has ended. It first waits
// for the remaining answers to be read, but no longer than linger.
func (p *resultPipe) close() {
	// The reader sees the end once all writers are closed, but a process that
	// the program left behind may keep its own open.
	_ = p.writer.Close()
	select {
	case <-p.ended:
	case <-time.After(linger):
	}

	_ = p.reader.Close()

	// If the removal fails, package process tries again when this process ends.
	_ = process.RemoveTempDir(filepath.Dir(p.path))
}
