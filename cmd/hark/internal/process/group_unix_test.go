//go:build unix

package process

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/testing/logtest"
)

func init() {
	roles["stubborn"] = func() { // ignores TERM
		signal.Ignore(syscall.SIGTERM)
		hold()
		time.Sleep(time.Hour)
	}
	roles["parent"] = func() { // starts a stubborn child; ends at TERM
		_ = stubbornChild().Wait()
	}
	roles["leaver"] = func() { // ends before its child, which keeps the output open
		_ = stubbornChild()
		waitForTurn()
	}
	roles["polite"] = func() { // prints a line at TERM
		asked := make(chan os.Signal, 1)
		signal.Notify(asked, syscall.SIGTERM)
		hold()
		<-asked
		_, _ = os.Stdout.WriteString("asked\n")
	}
	roles["slow"] = func() { // after TERM, needs more time than a leftover gets
		asked := make(chan os.Signal, 2)
		signal.Notify(asked, syscall.SIGTERM)
		hold()
		<-asked
		select {
		case <-asked:
			_, _ = os.Stdout.WriteString("asked twice\n")
		case <-time.After(linger + 2*leftoverGrace):
			_, _ = os.Stdout.WriteString("finished\n")
		}
	}
	roles["owner"] = func() { // has a child and a grandchild, and is killed
		if _, err := Start(program("parent")); err != nil {
			os.Exit(8)
		}
		waitForTurn()
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
}

func init() {
	roles["frozen"] = func() { // is stopped, but its program continues
		// With one CPU, the process could stop itself before this goroutine has run.
		go Watchdog(context.Background(), time.Second)
		for !hasWatchdog() {
			runtime.Gosched()
		}

		if _, err := Start(program("stubborn")); err != nil {
			os.Exit(8)
		}
		waitForTurn()
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		select {}
	}
}

func hasWatchdog() bool {
	sessions.mu.Lock()
	defer sessions.mu.Unlock()
	return sessions.heartbeatLimit > 0
}

// waitForTurn waits until the test closes stdin.
func waitForTurn() { _, _ = os.Stdin.Read(make([]byte, 1)) }

func stubbornChild() *exec.Cmd {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), roleVariable+"=stubborn")
	cmd.Stdout = os.Stdout
	if err := cmd.Start(); err != nil {
		os.Exit(8)
	}
	return cmd
}

func start(t *testing.T, s Spec) *Process {
	t.Helper()
	p, err := Start(s)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Terminate(0) })
	return p
}

// ended returns a context that is already canceled, with which Wait stops the
// program at once.
func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestWait_killsGrandchildrenThatIgnoreTerm(t *testing.T) {
	line := newLifeline(t)
	var out logtest.Buffer
	s := program("parent", line.env())
	s.Stdout = &out
	p := start(t, s)
	grandchild := line.grab()

	_ = p.Wait(ended(), 50*time.Millisecond)
	expectEnd(t, grandchild)
}

func TestWait_sendsTermBeforeItKills(t *testing.T) {
	line := newLifeline(t)
	var out logtest.Buffer
	s := program("polite", line.env())
	s.Stdout = &out
	p := start(t, s)
	line.grab()

	_ = p.Wait(ended(), patience)
	if p.Err() != nil || out.String() != "asked\n" {
		t.Errorf("it ended with %v and said %q; want that it was asked", p.Err(), out.String())
	}
}

func TestWait_givesAChildItsTimeAfterTheShellHasEnded(t *testing.T) {
	line := newLifeline(t)
	var out logtest.Buffer
	s := program("slow", line.env())
	s.Path, s.Args = "/bin/sh", []string{"-c", `"$0"; echo "the shell goes on"`, s.Path}
	s.Stdout = &out
	p := start(t, s)
	line.grab()

	_ = p.Wait(ended(), patience)
	if out.String() != "finished\n" {
		t.Errorf("the child said %q; want that it has finished", out.String())
	}
}

func TestWait_endsChildrenThatOutliveTheirProgram(t *testing.T) {
	line := newLifeline(t)
	turn, going, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer turn.Close()

	var out logtest.Buffer
	s := program("leaver", line.env())
	s.Stdin, s.Stdout = turn, &out
	p := start(t, s)
	grandchild := line.grab()

	_ = going.Close()
	if err := p.Wait(t.Context(), patience); err != nil {
		t.Errorf("Wait: %v; want the program's own end, which was good", err)
	}
	expectEnd(t, grandchild)
}

// playOn starts a role, calls meanwhile, and then lets the role continue to its end.
func playOn(t *testing.T, role string, line *lifeline, meanwhile func()) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), roleVariable+"="+role, line.env())
	going, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	meanwhile()
	_ = going.Close()
	_ = cmd.Wait()
}

func TestProcess_endsWithAKilledParent(t *testing.T) {
	line := newLifeline(t)
	playOn(t, "owner", line, func() {
		grandchild := line.grab()
		// The check must wait until playOn has let the parent kill itself.
		t.Cleanup(func() { expectEnd(t, grandchild) })
	})
}

func TestWatchdog_endsProgramsOfAStoppedProcess(t *testing.T) {
	line := newLifeline(t)
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), roleVariable+"=frozen", line.env())
	going, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	program := line.grab()

	// Closing its input makes the process stop itself with SIGSTOP.
	_ = going.Close()
	expectEnd(t, program)

	// Signal 0 would not tell whether the process lives, because a zombie accepts it.
	if pid, err := syscall.Wait4(cmd.Process.Pid, nil, syscall.WNOHANG, nil); pid != 0 {
		t.Errorf("the stopped process is gone, too: Wait4 returned %d, %v", pid, err)
	}

	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}
