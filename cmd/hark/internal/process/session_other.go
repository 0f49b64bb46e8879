//go:build unix && !linux

package process

import "syscall"

// endWithParent does nothing, because this kernel cannot signal the parent's death.
func endWithParent(*syscall.SysProcAttr) {}

// signalSession sends s to the process group of a session's leader, and reports
// whether the group has processes. Signal 0 only checks.
func signalSession(session int, s syscall.Signal) bool { return syscall.Kill(-session, s) == nil }
