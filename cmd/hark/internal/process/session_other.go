//go:build unix && !linux

package process

import "syscall"

// endWithParent does nothing outside Linux. If this process ends, it is left to
// the guard process (see guard_unix.go) to kill the program.
func endWithParent(*syscall.SysProcAttr) {}

// signalSession sends s to the process group of a session's leader, and returns
// whether that succeeded, which shows that the group has processes. Signal 0
// sends nothing, and only checks.
//
// Unlike the version for Linux, it misses the session's other process groups,
// because there is no portable way to list them.
func signalSession(session int, s syscall.Signal) bool { return syscall.Kill(-session, s) == nil }
