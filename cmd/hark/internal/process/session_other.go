//go:build unix && !linux

package process

import "syscall"

// endWithParent does nothing outside Linux. Only the guard process kills the
// program when this process ends.
func endWithParent(*syscall.SysProcAttr) {}

// signalSession sends s to the process group of a session's leader, and reports
// whether the group has processes. Signal 0 only checks.
func signalSession(session int, s syscall.Signal) bool { return syscall.Kill(-session, s) == nil }
