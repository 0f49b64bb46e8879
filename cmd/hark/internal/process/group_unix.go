//go:build unix

package process

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// group is a program with all the processes that it starts. On Unix that is a
// session. The program is the session's leader, so the session's ID is the
// program's process ID.
//
// Outside Linux, the members of a session are not looked up. There, signals
// reach only the leader's process group; see signalSession.
//
// From start until release, the session is registered with the guard, a helper
// process that kills it if this process ends; see guard_unix.go.
type group struct {
	leader *os.Process // nil until start has succeeded
}

// start starts the program in a session of its own.
func (g *group) start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	endWithParent(cmd.SysProcAttr)
	if err := cmd.Start(); err != nil {
		return err
	}

	g.leader = cmd.Process
	sessions.add(g.leader.Pid)
	return nil
}

// hasLeftovers reports whether the group still has processes. It is called
// after the leader has ended.
func (g *group) hasLeftovers() bool { return g.signal(0) }

// terminate asks the processes of the group to end, and does not wait.
func (g *group) terminate() { g.signal(syscall.SIGTERM) }

// kill kills the processes of the group, and does not wait.
func (g *group) kill() { g.signal(syscall.SIGKILL) }

// signal sends s to the processes of the group, and returns false if there are
// none. As in kill(2), signal 0 sends nothing, and only checks for processes.
func (g *group) signal(s syscall.Signal) bool {
	if g.isIDReused() {
		return false
	}
	return signalSession(g.leader.Pid, s)
}

// isIDReused reports whether the leader has ended and another process has taken
// its ID. The system does not reuse the ID while the session has processes. So
// the session is gone in that case, and a signal to its ID could hit an
// unrelated process.
func (g *group) isIDReused() bool {
	// os.Process remembers that the leader has been waited for, whereas Kill asks
	// about whichever process has the ID now. Only ESRCH means that there is
	// none: a process of another user yields EPERM.
	leaderIsDone := errors.Is(g.leader.Signal(syscall.Signal(0)), os.ErrProcessDone)
	return leaderIsDone && syscall.Kill(g.leader.Pid, 0) != syscall.ESRCH
}

// release tells the guard that the session has ended.
func (g *group) release() { sessions.remove(g.leader.Pid) }
