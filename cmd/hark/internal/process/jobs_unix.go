//go:build unix

package process

import (
	"io"
	"os"
	"os/exec"
)

// jobsDescriptor is the number under which a program inherits the pipe of a
// jobWatcher. Scripts use the numbers up to 9 for their own redirections.
const jobsDescriptor = 19

// jobWatcher notices the end of all processes that a program has started, even of
// those in other sessions. They inherit the write end of a pipe, so a read of the
// pipe ends when the last of them does.
type jobWatcher struct {
	readEnd, writeEnd *os.File // nil until connect has succeeded
}

// connect passes the pipe to a command that is not started yet.
func (w *jobWatcher) connect(cmd *exec.Cmd) (err error) {
	w.readEnd, w.writeEnd, err = os.Pipe()
	if err != nil {
		return err
	}

	// The extra files are numbered from 3, and a nil one leaves its number unused.
	cmd.ExtraFiles = append(make([]*os.File, jobsDescriptor-3), w.writeEnd)
	return nil
}

// afterEnd arranges for f to be called when no process has the pipe any more. It
// does not wait for that.
func (w *jobWatcher) afterEnd(f func()) {
	if w.readEnd == nil {
		f()
		return
	}

	_ = w.writeEnd.Close()
	go func() {
		_, _ = io.Copy(io.Discard, w.readEnd)
		_ = w.readEnd.Close()
		f()
	}()
}
