package process

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// patience is the timeout of waits in tests.
const patience = 30 * time.Second

func init() {
	roles["echo"] = func() { _, _ = io.Copy(os.Stdout, os.Stdin) }
	roles["fail"] = func() { os.Exit(3) }
	roles["readsNothing"] = func() {}
	roles["endless"] = func() { time.Sleep(time.Hour) }
}

func TestProcess_passesInputAndOutputThrough(t *testing.T) {
	var out bytes.Buffer
	s := program("echo")
	s.Stdin, s.Stdout = strings.NewReader("hello\n"), &out
	p, err := Start(s)
	if err != nil {
		t.Fatal(err)
	}

	if err := p.Wait(t.Context(), time.Second); err != nil || out.String() != "hello\n" {
		t.Errorf("Wait: %v, output %q", err, &out)
	}
}

func TestWait_returnsTheExitCode(t *testing.T) {
	p, err := Start(program("fail"))
	if err != nil {
		t.Fatal(err)
	}

	err = p.Wait(t.Context(), time.Second)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 3 {
		t.Errorf("Wait: %v; want exit code 3", err)
	}
}

func TestWait_allowsAProgramToIgnoreItsInput(t *testing.T) {
	s := program("readsNothing")
	s.Stdin = strings.NewReader(strings.Repeat("x", 1<<20)) // exceeds the buffer of a pipe
	p, err := Start(s)
	if err != nil {
		t.Fatal(err)
	}

	if err := p.Wait(t.Context(), time.Second); err != nil {
		t.Errorf("Wait: %v", err)
	}
}

func TestStart_failsForAMissingProgram(t *testing.T) {
	if _, err := Start(Spec{Path: os.Args[0] + "-is-not-there"}); err == nil {
		t.Error("started")
	}
}

var errEnough = errors.New("enough")

func TestWait_endsTheProgramWithItsContext(t *testing.T) {
	p, err := Start(program("endless"))
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errEnough)
	if err := p.Wait(ctx, time.Second); err != errEnough {
		t.Errorf("Wait: %v; want the cause", err)
	}
	select {
	case <-p.Ended():
	default:
		t.Error("the program still runs")
	}
}

// lifeline accepts connections from programs, to detect their end.
type lifeline struct {
	t        *testing.T
	listener net.Listener
}

const lifelineVariable = "HARK_PROCESS_TEST_LIFELINE"

func newLifeline(t *testing.T) *lifeline {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return &lifeline{t, listener}
}

func (l *lifeline) env() string { return lifelineVariable + "=" + l.listener.Addr().String() }

// grab waits until a program connects. The connection closes when the program ends.
func (l *lifeline) grab() net.Conn {
	l.t.Helper()
	_ = l.listener.(*net.TCPListener).SetDeadline(time.Now().Add(patience))
	conn, err := l.listener.Accept()
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { _ = conn.Close() })

	if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
		l.t.Fatal(err)
	}
	return conn
}

// expectEnd waits until the program of a connection has ended.
func expectEnd(t *testing.T, conn net.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(patience))
	_, err := conn.Read(make([]byte, 1))
	if timeout, ok := errors.AsType[net.Error](err); err == nil || ok && timeout.Timeout() {
		t.Error("the program still runs")
	}
}

// held keeps the garbage collector from closing the connection of hold.
var held net.Conn

// hold connects a program to the lifeline of its test, until the program ends.
func hold() {
	conn, err := net.Dial("tcp", os.Getenv(lifelineVariable))
	if err != nil {
		os.Exit(9)
	}
	held = conn
	_, _ = conn.Write([]byte("x"))
}
