//go:build unix

package process

import (
	"io"
	"os"
	"os/exec"
	"slices"

	"golang.org/x/sys/unix"
)

const (
	// jobsDescriptor is the lowest number under which a program inherits the pipe of
	// a jobWatcher. Scripts use the numbers up to 9 for their own redirections.
	jobsDescriptor = 19

	// lastShellDescriptor is the highest number that a shell chooses by itself.
	lastShellDescriptor = 255
)

// inheritedFiles holds the descriptors that this process has inherited, as with
// "3>log", in the form of exec.Cmd.ExtraFiles. A program inherits them in turn, but
// package exec closes those that are missing from its extra files.
var inheritedFiles = findInheritedFiles()

func findInheritedFiles() (files []*os.File) {
	for fd := 3; fd <= lastShellDescriptor; fd++ {
		// Go opens its own files with FD_CLOEXEC.
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		if err == nil && flags&unix.FD_CLOEXEC == 0 {
			files = withExtraFile(files, fd, os.NewFile(uintptr(fd), "inherited"))
		}
	}
	return files
}

// withExtraFile returns a copy of a command's extra files, which has a file under
// the first unused number from fd on.
func withExtraFile(files []*os.File, fd int, file *os.File) []*os.File {
	// The extra files are numbered from 3, and a nil one leaves its number unused.
	i := fd - 3
	for i < len(files) && files[i] != nil {
		i++
	}

	files = slices.Concat(files, make([]*os.File, max(0, i+1-len(files))))
	files[i] = file
	return files
}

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
	cmd.ExtraFiles = withExtraFile(inheritedFiles, jobsDescriptor, w.writeEnd)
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
