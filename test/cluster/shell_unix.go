//go:build unix

package cluster

import (
	"io"
	"os"
	"os/exec"
	"syscall"
)

// shellScript starts a server, and kills it when this process ends. It is for
// kernels that cannot signal the death of a parent.
//
// The standard input of the shell is a pipe that this process holds open. When the
// pipe closes, the shell kills the server. The shell forwards SIGTERM and returns
// the server's status. SIGTERM interrupts wait, so the script calls it again; the
// status 127 then means that the server had ended before.
const shellScript = `
trap 'asked=yes; kill -TERM $server' TERM
exec 4<&0 </dev/null
"$@" 4<&- &
server=$!
exec 2>/dev/null
( read -r _ <&4; kill -KILL $server ) &
watcher=$!
status=127
while :; do
	asked=
	wait $server
	waited=$?
	[ $waited -eq 127 ] || status=$waited
	[ "$asked" ] || break
done
kill -KILL $watcher
exit $status
`

// supervisedByShell is a supervisor for every Unix.
func supervisedByShell(c command) (cmd *exec.Cmd, release func(), err error) {
	stdin, hold, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	alive, life, err := os.Pipe()
	if err != nil {
		_, _ = stdin.Close(), hold.Close() // nothing was written
		return nil, nil, err
	}
	cmd = c.exec("/bin/sh", append([]string{"-c", shellScript, "sh", c.path}, c.args...)...)
	cmd.Stdin = stdin
	cmd.ExtraFiles = []*os.File{life} // all that the shell starts inherit it as 3
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd, func() {
		// If the shell was killed, closing its input makes the server end. The pipe
		// alive closes with the last process, which may end after the shell.
		_, _, _ = stdin.Close(), hold.Close(), life.Close()
		_, _ = io.Copy(io.Discard, alive)
		_ = alive.Close()
	}, nil
}
