//go:build unix && !linux

package cluster

import (
	"os"
	"os/exec"
	"syscall"
)

// tie makes cmd the leader of a process group. It does not end with this process;
// a go command ends by itself.
func tie(cmd *exec.Cmd, _ syscall.Signal) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
}

// supervised is the supervisor of this system.
func supervised(c command) (cmd *exec.Cmd, release func(), err error) {
	return supervisedByShell(c)
}

// killServer kills the shell and its server.
func killServer(p *os.Process) error {
	if err := p.Signal(syscall.Signal(0)); err != nil {
		return err // the process has been waited for, so its number may have been reused
	}
	return signalGroup(p, syscall.SIGKILL)
}
