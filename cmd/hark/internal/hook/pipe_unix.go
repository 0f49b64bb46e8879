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

	// writer stays open until close, so that the reader sees no end between two
	// answers.
	writer *os.File
	ended  chan struct{} // closed when the reading has ended
}

// openResultPipe creates the pipe, and calls read in a goroutine.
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

	// With O_WRONLY, the call would block until there is a reader.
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

// close waits until the answers of an ended program are read, and removes the pipe.
func (p *resultPipe) close() {
	// The reader sees the end once all writers are closed, but a process that
	// the program left behind may keep its own open.
	_ = p.writer.Close()
	select {
	case <-p.ended:
	case <-time.After(linger):
	}

	_ = p.reader.Close()

	// If the removal fails, the guard of package process tries again.
	_ = process.RemoveTempDir(filepath.Dir(p.path))
}
