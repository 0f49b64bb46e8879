package process

import (
	"bytes"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// endWithParent makes the kernel kill the program when this process ends. The
// guard process (see guard_unix.go) does that for the whole session, but it
// learns of a session only after the program has started, which leaves a gap.
func endWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }

// signalSession sends s to all processes of a session, and returns whether
// there were any. Signal 0 sends nothing, and only checks for processes.
//
// Signaling the leader's process group is not enough, because commands such as
// timeout(1) create a process group of their own within the session.
func signalSession(session int, s syscall.Signal) (running bool) {
	// A negative ID names a process group, and the leader's group has the same
	// ID as the session.
	groupErr := syscall.Kill(-session, s)

	// No system call signals a whole session, so the other processes must be
	// found in /proc. Without /proc, the leader's group has to do.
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
	// Z means zombie, and X dead.
	state := statField(strconv.Itoa(pid), stateField)
	return state == "" || state == "Z" || state == "X"
}

// The numbers that proc_pid_stat(5) gives to the fields.
const (
	stateField     = 3
	startTimeField = 22
)

// statField returns a field of /proc/PID/stat, from stateField on, or "" if there is
// no such process.
func statField(pid string, number int) string {
	stat, _ := os.ReadFile("/proc/" + pid + "/stat")

	// The file reads "4711 (sh) Z ...". The state follows the name, which may
	// itself contain parentheses.
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) <= number-stateField {
		return ""
	}
	return string(fields[number-stateField])
}
