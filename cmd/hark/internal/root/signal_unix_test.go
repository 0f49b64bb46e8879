//go:build unix

package root

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/console"
)

func init() {
	roles["stubborn"] = stubborn
	roles["writer"] = func() { os.Exit(writer()) }
}

// stubborn is a program that does not end when it is asked to.
func stubborn() {
	ctx, stop := cmdutil.Interruptible(context.Background())
	defer stop()
	fmt.Println("ready, SIGHUP ignored:", signal.Ignored(syscall.SIGHUP))
	<-ctx.Done()

	further := make(chan os.Signal, 1)
	signal.Notify(further, syscall.SIGTERM, syscall.SIGHUP)
	fmt.Println("asked to end:", context.Cause(ctx))
	for sig := range further {
		fmt.Println("goes on after", sig)
	}
}

// writer writes until its output is closed. Its exit code shows whether it could clean up.
func writer() int {
	ctx, stop := cmdutil.Interruptible(context.Background())
	defer stop()
	for ctx.Err() == nil {
		if _, err := fmt.Println("line"); err != nil {
			if console.ReaderGone(err) {
				return 7
			}
			return 8
		}
	}
	return 9
}

// child starts the test binary as a program and reads its output. Handling a signal here restores
// its default in the child, even if the tests run under nohup.
func child(t *testing.T, role string, command ...string) (*exec.Cmd, *bufio.Reader) {
	t.Helper()
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(handled) })

	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env = append(os.Environ(), childVariable+"="+role)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd, bufio.NewReader(out)
}

func expectLine(t *testing.T, r *bufio.Reader, want string) {
	t.Helper()
	if line, err := r.ReadString('\n'); line != want+"\n" {
		t.Fatalf("read %q, %v; want %q", line, err, want)
	}
}

func signalTo(t *testing.T, cmd *exec.Cmd, sig os.Signal) {
	t.Helper()
	if err := cmd.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
}

func exitCode(t *testing.T, err error) int {
	t.Helper()
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		t.Fatalf("the program ended with %v", err)
	}
	return exit.ExitCode()
}

func TestInterruptible_exitsWith130AtASecondInterrupt(t *testing.T) {
	cmd, out := child(t, "stubborn", os.Args[0])
	expectLine(t, out, "ready, SIGHUP ignored: false")

	signalTo(t, cmd, os.Interrupt)
	expectLine(t, out, "asked to end: interrupted")

	signalTo(t, cmd, os.Interrupt)
	if code := exitCode(t, cmd.Wait()); code != cmdutil.ExitInterrupted {
		t.Errorf("exit %d; want %d", code, cmdutil.ExitInterrupted)
	}
}

func TestInterruptible_treatsSIGTERMAndSIGHUPAsInterrupts(t *testing.T) {
	for _, sig := range []os.Signal{syscall.SIGTERM, syscall.SIGHUP} {
		cmd, out := child(t, "stubborn", os.Args[0])
		expectLine(t, out, "ready, SIGHUP ignored: false")

		signalTo(t, cmd, sig)
		expectLine(t, out, "asked to end: interrupted")

		signalTo(t, cmd, sig) // timeout(1) sends its signal twice
		expectLine(t, out, "goes on after "+sig.String())

		signalTo(t, cmd, os.Interrupt)
		_ = cmd.Wait()
	}
}

func TestInterruptible_ignoresSIGHUPUnderNohup(t *testing.T) {
	cmd, out := child(t, "stubborn", "sh", "-c", `trap '' HUP INT; exec "$0"`, os.Args[0])
	expectLine(t, out, "ready, SIGHUP ignored: true")

	signalTo(t, cmd, syscall.SIGHUP)
	signalTo(t, cmd, os.Interrupt)
	expectLine(t, out, "asked to end: interrupted")

	signalTo(t, cmd, os.Interrupt)
	_ = cmd.Wait()
}

func TestInterruptible_makesAClosedPipeAnErrorInsteadOfASignal(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), childVariable+"=writer")
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout = write
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = write.Close()

	if _, err := io.ReadFull(read, make([]byte, 5)); err != nil {
		t.Fatal(err)
	}
	_ = read.Close()
	if code := exitCode(t, cmd.Wait()); code != 7 {
		t.Errorf("exit %d; want 7: cleaned up after the reader went away", code)
	}
}
