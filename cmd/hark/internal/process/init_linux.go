package process

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// Process 1 of a container becomes the parent of all orphans, and must reap
// them. It cannot tell them from the children that os/exec waits for, such as
// client-go's credential plugins. So it does nothing else, and runs this
// program again as its child. This happens in init, before most packages are
// initialized, so that process 1 stays small.
func init() {
	if os.Getpid() != 1 {
		return
	}

	code, err := runInit()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error: cannot run as process 1:", err)
		os.Exit(1)
	}
	os.Exit(code)
}

// runInit runs this program as a child, forwards signals to it, and returns its
// exit code.
func runInit() (int, error) {
	path, err := os.Executable()
	if err != nil {
		return 0, err
	}

	// Subscribe before the child starts, so that no signal is lost. An ignored
	// SIGHUP stays ignored.
	received := make(chan os.Signal, 8)
	signal.Notify(received, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(received, syscall.SIGHUP)
	}

	child, err := os.StartProcess(path, os.Args, &os.ProcAttr{
		Files: []*os.File{os.Stdin, os.Stdout, os.Stderr},
	})
	if err != nil {
		return 0, err
	}

	go forwardSignals(received, child)
	return reapUntilExit(child.Pid)
}

func forwardSignals(received <-chan os.Signal, child *os.Process) {
	for s := range received {
		if s == syscall.SIGINT && hasTerminal() {
			// Ctrl+C has reached the child too, and a second one would end it at
			// once.
			continue
		}

		// An error means that the child has just ended.
		_ = child.Signal(s)
	}
}

// hasTerminal reports whether this process has a controlling terminal.
func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	_ = terminal.Close()
	return true
}

// reapUntilExit reaps all children until the given one has ended. It returns
// the exit code that a shell would report.
func reapUntilExit(child int) (int, error) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if err != nil && err != syscall.EINTR {
			return 0, err
		}
		if pid != child {
			continue
		}

		if status.Signaled() {
			return 128 + int(status.Signal()), nil
		}
		return status.ExitStatus(), nil
	}
}
