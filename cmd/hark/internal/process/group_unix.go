//go:build unix

package process

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// group is a session. Its number is the process id of its leader.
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

// signal sends s to the session, and reports whether it has processes. The system
// does not reuse the session's number while it has any. If a process with that
// number exists after the leader was waited for, the number has been reused and
// the session is gone.
func (g *group) signal(s syscall.Signal) bool {
	waited := errors.Is(g.leader.Signal(syscall.Signal(0)), os.ErrProcessDone)
	if waited && syscall.Kill(g.leader.Pid, 0) != syscall.ESRCH {
		return false
	}
	return signalSession(g.leader.Pid, s)
}

// release tells the guard that the session has ended.
func (g *group) release() { sessions.remove(g.leader.Pid) }
