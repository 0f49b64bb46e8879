//go:build unix

package process

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// group is a program with all the processes that it starts. On Unix that is a
// session, whose number is the process ID of the program, its leader. From
// start until release, the guard process kills the session if this process
// ends.
type group struct{ leader *os.Process }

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

// hasLeftovers reports whether the session has processes after its leader has
// ended.
func (g *group) hasLeftovers() bool { return g.signal(0) }

func (g *group) terminate() { g.signal(syscall.SIGTERM) }

func (g *group) kill() { g.signal(syscall.SIGKILL) }

// signal sends s to the session, and returns false if it has no processes.
// Signal 0 only checks.
func (g *group) signal(s syscall.Signal) bool {
	if g.isNumberReused() {
		return false
	}
	return signalSession(g.leader.Pid, s)
}

// isNumberReused reports whether another process has taken the leader's ID. The
// system does not reuse that while the session has processes, so the session is
// then gone, and a signal could hit a stranger.
func (g *group) isNumberReused() bool {
	// os.Process remembers that the leader has been waited for, whereas Kill asks
	// about whichever process has the ID now. Only ESRCH means that there is
	// none: a process of another user yields EPERM.
	leaderIsDone := errors.Is(g.leader.Signal(syscall.Signal(0)), os.ErrProcessDone)
	return leaderIsDone && syscall.Kill(g.leader.Pid, 0) != syscall.ESRCH
}

// release tells the guard that the session has ended.
func (g *group) release() { sessions.remove(g.leader.Pid) }
