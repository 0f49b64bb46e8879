//go:build unix

package cluster

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// supervisors end a server when its owner ends. The shell's version works on all systems, and the
// kernel's only on some.
var supervisors = map[string]supervisor{"kernel": supervised, "shell": supervisedByShell}

func roleCommand(t *testing.T, args ...string) command {
	dir := t.TempDir()
	return command{
		name: "server", path: os.Args[0], args: append([]string{"role"}, args...),
		dir: dir, log: filepath.Join(dir, "server.log"),
	}
}

// mustStart starts a server. The test fails if the server ends by itself.
func mustStart(t *testing.T, c command, supervise supervisor) *process {
	t.Helper()
	p, err := startSupervised(c, supervise, func(p *process) { t.Errorf("unexpected end: %v", p.err) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.kill)
	return p
}

func TestAServerEndsWhenItsOwnerIsKilled(t *testing.T) {
	for how := range supervisors {
		t.Run(how, func(t *testing.T) {
			l := newLives(t)
			owner := startHelper(t, "owner", how, l.socket, t.TempDir())
			conn := l.accept(t)
			owner.kill()
			waitForDeath(t, conn)
		})
	}
}

func TestKillEndsAServerThatIgnoresSignals(t *testing.T) {
	for how, supervise := range supervisors {
		t.Run(how, func(t *testing.T) {
			l := newLives(t)
			p := mustStart(t, roleCommand(t, "stubborn", l.socket), supervise)
			conn := l.accept(t)
			p.kill()
			waitForDeath(t, conn)
			p.kill() // a second call has no effect
		})
	}
}

func TestStopLetsAServerEndByItself(t *testing.T) {
	for how, supervise := range supervisors {
		t.Run(how, func(t *testing.T) {
			l := newLives(t)
			c := roleCommand(t, "server", l.socket)
			p := mustStart(t, c, supervise)
			conn := l.accept(t)
			p.stop(time.Minute)
			waitForDeath(t, conn)
			if exit, ok := errors.AsType[*exec.ExitError](p.err); !ok || exit.ExitCode() != 3 {
				t.Errorf("got end %v; want the server's own status 3", p.err)
			}
			if got := tailOfFile(c.log); got != "asked to end" {
				t.Errorf("got log %q; want the server's last line", got)
			}
		})
	}
}

func TestStopKillsAServerAfterTheGracePeriod(t *testing.T) {
	for how, supervise := range supervisors {
		t.Run(how, func(t *testing.T) {
			l := newLives(t)
			p := mustStart(t, roleCommand(t, "stubborn", l.socket), supervise)
			conn := l.accept(t)
			p.stop(10 * time.Millisecond)
			waitForDeath(t, conn)
		})
	}
}

func TestAnUnexpectedEndIsReportedWithTheLog(t *testing.T) {
	for how, supervise := range supervisors {
		t.Run(how, func(t *testing.T) {
			ended := make(chan *ServerError, 1)
			p, err := startSupervised(roleCommand(t, "quitter"), supervise, func(p *process) { ended <- p.failure() })
			if err != nil {
				t.Fatal(err)
			}
			got := <-ended
			<-p.done
			if got.Server != "server" || got.Log != "no such flag" {
				t.Errorf("got %+v; want the server's name and log", got)
			}
			if exit, ok := errors.AsType[*exec.ExitError](got); !ok || exit.ExitCode() != 7 {
				t.Errorf("got end %v; want status 7", got.Err)
			}
			want := "cluster: server: exit status 7\n    no such flag"
			if got.Error() != want {
				t.Errorf("got message %q; want %q", got, want)
			}
		})
	}
}

func TestAServerEndsWithItsChildren(t *testing.T) {
	for how, supervise := range supervisors {
		t.Run(how, func(t *testing.T) {
			l := newLives(t)
			p, err := startSupervised(roleCommand(t, "stubborn", l.socket), supervise, func(*process) {})
			if err != nil {
				t.Fatal(err)
			}
			conn := l.accept(t)
			if err := p.cmd.Process.Kill(); err != nil { // kills only the shell, not its child
				t.Fatal(err)
			}
			<-p.done
			if !isDead(t, conn) {
				t.Error("the server still runs after its end was reported")
			}
		})
	}
}

func TestABinaryThatCannotBeRunIsAnError(t *testing.T) {
	c := roleCommand(t)
	c.path = filepath.Join(c.dir, "missing")
	_, err := startProcess(c, func(*process) { t.Error("onEnd was called, but the server never started") })
	if !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), "cluster: server: ") {
		t.Errorf("got %v; want a missing file, with the server's name", err)
	}
}

func TestServersDoNotGetTheUsersEnvironment(t *testing.T) {
	t.Setenv("KUBECONFIG", "/home/user/.kube/config")
	t.Setenv("HTTPS_PROXY", "http://proxy")
	c := command{dir: "/run/here"}
	got := c.exec("/bin/server").Env
	want := []string{"HOME=/run/here", "TMPDIR=/run/here", "PATH=" + os.Getenv("PATH")}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("environment (-want +got):\n%s", diff)
	}
}
