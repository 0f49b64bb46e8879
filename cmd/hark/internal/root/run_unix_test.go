//go:build unix

package root

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// programVariable selects the role of the programs that a separate hark process runs.
const programVariable = "HARK_TEST_PROGRAM"

// lifelineVariable is an address to which programs connect, so that a test detects their end.
const lifelineVariable = "HARK_TEST_LIFELINE"

func init() {
	roles["hark"] = func() { // the complete command, with signal handling
		_ = os.Setenv(childVariable, os.Getenv(programVariable))
		ctx, stop := cmdutil.Interruptible(context.Background())
		code := Main(ctx, cmdutil.Process{
			Args:   os.Args,
			In:     os.Stdin,
			Out:    os.Stdout,
			Err:    os.Stderr,
			Getenv: func(string) string { return "" },
		})
		stop()
		os.Exit(code)
	}

	roles["ignoresTerm"] = func() { // its child also ignores TERM
		signal.Ignore(syscall.SIGTERM, syscall.SIGINT)
		if len(os.Args) == 1 {
			child := exec.Command(os.Args[0], "child")
			child.Stdout = os.Stdout
			_ = child.Start()
		}

		conn, err := net.Dial("tcp", os.Getenv(lifelineVariable))
		if err != nil {
			os.Exit(9)
		}
		_, _ = conn.Write([]byte("x"))
		for {
			time.Sleep(time.Hour)
			_, _ = conn.Write(nil)
		}
	}

	roles["patient"] = func() { // ends when the test closes the connection
		conn, err := net.Dial("tcp", os.Getenv(lifelineVariable))
		if err != nil {
			os.Exit(9)
		}
		_, _ = conn.Write([]byte("x"))
		_, _ = io.Copy(io.Discard, conn)
		fmt.Println("finished")
	}
}

// separate is hark in its own process.
type separate struct {
	t        *testing.T
	cmd      *exec.Cmd
	listener *net.TCPListener
	out, err *transcript
}

// separate starts "hark run configmaps" in its own process, with a program that
// plays the given role.
func (c *cluster) separate(role string, args ...string) *separate {
	c.t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = listener.Close() })

	all := append([]string{"run", "--kubeconfig", c.kubeconfig, "configmaps"}, args...)
	s := &separate{
		t:        c.t,
		listener: listener,
		cmd:      exec.CommandContext(c.t.Context(), os.Args[0], append(all, "--", os.Args[0])...),
		out:      newTranscript(),
		err:      newTranscript(),
	}
	s.cmd.Env = append(
		os.Environ(),
		childVariable+"=hark",
		programVariable+"="+role,
		lifelineVariable+"="+listener.Addr().String(),
	)
	s.cmd.Stdout, s.cmd.Stderr = s.out, s.err

	if err := s.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	return s
}

// line waits until a program connects.
func (s *separate) line() net.Conn {
	s.t.Helper()
	_ = s.listener.SetDeadline(time.Now().Add(patience))
	conn, err := s.listener.Accept()
	if err != nil {
		s.t.Fatal(err)
	}

	if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// says waits for a text on standard error.
func (s *separate) says(want string) {
	s.t.Helper()
	for limit := time.After(patience); ; {
		said, changed := s.err.now()
		if strings.Contains(said, want) {
			return
		}
		select {
		case <-changed:
		case <-limit:
			s.t.Fatalf("no %q on stderr:\n%s", want, said)
		}
	}
}

// expectGone waits until the program of a connection has ended.
func expectGone(t *testing.T, conn net.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(patience))
	if _, err := bufio.NewReader(conn).ReadByte(); err == nil || os.IsTimeout(err) {
		t.Errorf("the program still runs: %v", err)
	}
}

func TestRun_letsRunsFinishAfterOneInterrupt(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.separate("patient")
	line := hark.line()

	signalTo(t, hark.cmd, os.Interrupt)
	hark.says("Ending: current runs and waiting deletions may take up to 20s; Ctrl+C again kills them\n")

	_ = line.Close()
	if err := hark.cmd.Wait(); err != nil {
		t.Errorf("hark ended with %v\n%s", err, hark.err)
	}
	if !strings.Contains(hark.out.String(), "| finished\n") ||
		!strings.Contains(hark.err.String(), "] 1 object: 1 done (1 run)\n") {
		t.Errorf("stdout %s\nstderr %s", hark.out, hark.err)
	}
}

func TestRun_killsProgramsAndTheirChildrenAtASecondInterrupt(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.separate("ignoresTerm")
	first, second := hark.line(), hark.line()

	signalTo(t, hark.cmd, syscall.SIGTERM)
	hark.says("Ending: current runs and waiting deletions may take up to 20s; Ctrl+C again kills them\n")

	signalTo(t, hark.cmd, os.Interrupt)
	if code := exitCode(t, hark.cmd.Wait()); code != cmdutil.ExitInterrupted {
		t.Errorf("exit %d; want %d\n%s", code, cmdutil.ExitInterrupted, hark.err)
	}

	expectGone(t, first)
	expectGone(t, second)
}

func TestRun_waitsForTheKillOfItsProgramsAndReleasesTheLease(t *testing.T) {
	randtest.SkipIfShort(t)
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.separate("ignoresTerm", "--leader-elect", leaseNameFlag, "--grace", "1ms")
	first, second := hark.line(), hark.line()

	signalTo(t, hark.cmd, syscall.SIGTERM)
	err := hark.cmd.Wait()
	said := hark.err.String()
	if err != nil || strings.Contains(said, "still running") {
		t.Errorf("hark ended with %v\n%s", err, said)
	}
	for _, want := range []string{
		"ADDED: interrupted after ",
		"released, another process may work",
		"1 object: 0 done, 1 interrupted (1 run)",
	} {
		if !strings.Contains(said, want) {
			t.Errorf("stderr lacks %q:\n%s", want, said)
		}
	}

	expectGone(t, first)
	expectGone(t, second)
}

func TestRun_killedLeavesNoProcesses(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	for _, flags := range [][]string{nil, {"--stream"}} {
		hark := c.separate("ignoresTerm", flags...)
		first, second := hark.line(), hark.line()

		signalTo(t, hark.cmd, syscall.SIGKILL)
		_ = hark.cmd.Wait()
		expectGone(t, first)
		expectGone(t, second)
	}
}
