package process

import (
	"bytes"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// endWithParent makes the kernel kill the program when this process ends. The guard kills
// the whole session, but learns of it only after the start.
func endWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }

// signalSession sends s to all processes of a session, and reports whether any is
// running. Signal 0 only checks. It covers processes outside the leader's process
// group, such as those of "timeout".
func signalSession(session int, s syscall.Signal) (running bool) {
	err := syscall.Kill(-session, s)
	proc, procErr := os.Open("/proc")
	if procErr != nil {
		return err == nil
	}
	defer func() { _ = proc.Close() }()
	names, _ := proc.Readdirnames(-1) // an error: those that were read
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		if of, err := unix.Getsid(pid); err != nil || of != session {
			continue
		}
		if hasEnded(pid) {
			continue
		}
		running = true
		if group, err := syscall.Getpgid(pid); err == nil && group != session {
			_ = syscall.Kill(pid, s) // an error: it has just ended
		}
	}
	return running
}

// hasEnded reports whether a process is a zombie.
func hasEnded(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	state := stat[bytes.LastIndexByte(stat, ')')+1:] // after the name
	return err != nil || bytes.HasPrefix(state, []byte(" Z")) || bytes.HasPrefix(state, []byte(" X"))
}
