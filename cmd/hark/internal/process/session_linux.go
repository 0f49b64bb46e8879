package process

import (
	"bytes"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// endWithParent makes the kernel kill the program when this process ends. The
// guard kills the whole session, but learns of it only after the start.
func endWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }

// signalSession sends s to all processes of a session, and reports whether any is
// running. Signal 0 only checks. It covers processes outside the leader's process
// group, such as those of "timeout".
func signalSession(session int, s syscall.Signal) (running bool) {
	groupErr := syscall.Kill(-session, s)

	// That has reached the leader's process group. No system call signals a
	// whole session, so the other processes must be found in /proc.
	proc, err := os.Open("/proc")
	if err != nil {
		return groupErr == nil
	}
	defer func() { _ = proc.Close() }()

	// After an error, go on with the names that were read.
	names, _ := proc.Readdirnames(-1)
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil || !runsInSession(pid, session) {
			continue
		}

		running = true

		// The leader's group must not get the signal a second time.
		if group, err := syscall.Getpgid(pid); err == nil && group != session {
			// An error means that the process has just ended.
			_ = syscall.Kill(pid, s)
		}
	}
	return running
}

// runsInSession reports whether a process is a live member of a session.
func runsInSession(pid, session int) bool {
	if actual, err := unix.Getsid(pid); err != nil || actual != session {
		return false
	}
	return !hasEnded(pid)
}

// hasEnded reports whether a process is a zombie, or is gone.
func hasEnded(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return true
	}

	// The file reads "4711 (sh) Z ...". The state follows the name, which may
	// itself contain parentheses. Z means zombie, and X dead.
	state := stat[bytes.LastIndexByte(stat, ')')+1:]
	return bytes.HasPrefix(state, []byte(" Z")) || bytes.HasPrefix(state, []byte(" X"))
}
