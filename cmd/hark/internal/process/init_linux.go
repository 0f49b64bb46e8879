package process

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// init takes over if this is process 1, as it usually is in a container.
//
// Process 1 becomes the parent of all orphans, and must reap them. But waiting
// for any child would also take away the exit status of the children that
// os/exec waits for, such as client-go's credential plugins. So process 1 only
// reaps and forwards signals, and starts this executable again as a child that
// does the real work. That happens here, before most packages are initialized,
// so that process 1 uses little memory.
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

	// Subscribe before the child starts, so that no signal is lost. If SIGHUP is
	// ignored, as under nohup, subscribing to it would keep the child from
	// inheriting that.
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

// forwardSignals passes the received signals on to the child, except for a
// SIGINT that has probably come from the terminal.
func forwardSignals(received <-chan os.Signal, child *os.Process) {
	for s := range received {
		if s == syscall.SIGINT && hasTerminal() {
			// The terminal has sent Ctrl+C to the child too. The child would take
			// a copy for a second Ctrl+C, and exit without a clean shutdown.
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
	const anyChild = -1
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(anyChild, &status, 0, nil)
		if err != nil && err != syscall.EINTR {
			return 0, err
		}
		if pid != child {
			continue // an orphan has ended, or a signal has interrupted the wait
		}

		if status.Signaled() {
			return 128 + int(status.Signal()), nil
		}
		return status.ExitStatus(), nil
	}
}
