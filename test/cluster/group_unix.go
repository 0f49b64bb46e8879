//go:build unix

package cluster

import (
	"os"
	"os/exec"
	"syscall"
)

// exec returns the command of a server, with an empty environment.
func (c command) exec(path string, args ...string) *exec.Cmd {
	cmd := exec.Command(path, args...)
	cmd.Dir = c.dir
	cmd.Env = []string{"HOME=" + c.dir, "TMPDIR=" + c.dir, "PATH=" + os.Getenv("PATH")}
	return cmd
}

// signalGroup signals the process group of a leader that has not been waited for
// yet.
func signalGroup(p *os.Process, sig syscall.Signal) error {
	return syscall.Kill(-p.Pid, sig)
}
