//go:build unix

package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"

	"go.uber.org/goleak"
)

// TestMain also runs the test binary as other programs, which tests start and kill.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "role" {
		os.Exit(roles[os.Args[2]](os.Args[3:]))
	}
	goleak.VerifyTestMain(m)
}

// roles has these programs. Each gets the arguments after its name, and returns an exit status.
var roles = map[string]func(args []string) int{
	"server":   roleServer,
	"stubborn": roleStubborn,
	"quitter":  roleQuitter,
	"owner":    roleOwner,
	"locker":   roleLocker,
	"cluster":  roleCluster,
}

// roleServer connects to a socket to show that it runs. It ends with status 3 on SIGTERM.
func roleServer(args []string) int {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	conn := dialAlive(args[0])
	defer conn.Close()
	<-stop
	fmt.Println("asked to end")
	return 3
}

// roleStubborn connects to a socket and ignores SIGTERM.
func roleStubborn(args []string) int {
	signal.Ignore(syscall.SIGTERM)
	conn := dialAlive(args[0])
	_, _ = io.Copy(io.Discard, conn) // until the test ends
	return 0
}

// roleQuitter prints a reason and ends.
func roleQuitter([]string) int {
	fmt.Println("no such flag")
	return 7
}

// roleOwner starts a server in a new run directory, with one of the supervisors. Then it waits to
// be killed.
func roleOwner(args []string) int {
	how, socket, parent := args[0], args[1], args[2]
	dir, err := newRunDir(parent)
	if err != nil {
		return complain(err)
	}
	c := command{
		name: "server", path: os.Args[0], args: []string{"role", "server", socket},
		dir: dir.path, log: filepath.Join(dir.path, "log"),
	}
	supervise := supervised
	if how == "shell" {
		supervise = supervisedByShell
	}
	if _, err := startSupervised(c, supervise, func(*process) {}); err != nil {
		return complain(err)
	}
	waitForStdin()
	return 0
}

// roleLocker takes a lock, prints a line, and waits to be killed.
func roleLocker(args []string) int {
	if _, err := tryLock(args[0]); err != nil {
		return complain(err)
	}
	fmt.Println("locked")
	waitForStdin()
	return 0
}

// roleCluster starts a control plane, prints its process ids, and waits to be killed.
func roleCluster(args []string) int {
	c, err := New(context.Background(), Options{TempDir: args[0]})
	if err != nil {
		return complain(err)
	}
	for _, p := range c.processes {
		fmt.Println(p.cmd.Process.Pid)
	}
	fmt.Println("up")
	waitForStdin()
	return 0
}

func complain(err error) int {
	fmt.Fprintln(os.Stderr, err)
	return 1
}

func waitForStdin() { _, _ = io.Copy(io.Discard, os.Stdin) }

// dialAlive connects to a socket of the test. The test sees the end of the connection when this
// process ends.
func dialAlive(socket string) net.Conn {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		os.Exit(complain(err))
	}
	return conn
}

// lives accepts connections from processes. A connection closes when its process ends.
type lives struct {
	socket   string
	listener net.Listener
}

func newLives(t *testing.T) *lives {
	t.Helper()
	dir, err := os.MkdirTemp("", "l") // the path of t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	l := &lives{socket: filepath.Join(dir, "s")}
	if l.listener, err = net.Listen("unix", l.socket); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.listener.Close() })
	return l
}

// accept waits until a process connects.
func (l *lives) accept(t *testing.T) net.Conn {
	t.Helper()
	conn, err := l.listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// waitForDeath waits for the end of the process behind a connection.
func waitForDeath(t *testing.T, conn net.Conn) {
	t.Helper()
	if n, err := conn.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		t.Fatalf("reading from a process that should die: got %d bytes, %v; want EOF", n, err)
	}
}

// isDead reports whether the process of a connection has ended. It does not wait.
func isDead(t *testing.T, conn net.Conn) bool {
	t.Helper()
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var n int
	var failed error
	err = raw.Read(func(fd uintptr) bool {
		n, failed = syscall.Read(int(fd), make([]byte, 1))
		return true // EAGAIN means that the process still runs
	})
	if err != nil {
		t.Fatal(err)
	}
	return n == 0 && failed == nil
}

// helper is a process with one of the roles.
type helper struct {
	cmd    *exec.Cmd
	stdout *bufio.Scanner
}

func startHelper(t *testing.T, args ...string) *helper {
	t.Helper()
	cmd := exec.Command(os.Args[0], append([]string{"role"}, args...)...)
	cmd.Stderr = t.Output()
	if _, err := cmd.StdinPipe(); err != nil { // the pipe closes if this process ends
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	h := &helper{cmd: cmd, stdout: bufio.NewScanner(stdout)}
	t.Cleanup(h.kill)
	return h
}

// line returns the helper's next line.
func (h *helper) line(t *testing.T) string {
	t.Helper()
	if !h.stdout.Scan() {
		t.Fatalf("the helper ended without output: %v", h.stdout.Err())
	}
	return h.stdout.Text()
}

// kill kills the helper. It may be called more than once.
func (h *helper) kill() {
	_ = h.cmd.Process.Kill()
	_ = h.cmd.Wait() // a killed process returns an error
}

func mkfifo(t *testing.T, name string) {
	t.Helper()
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
}
