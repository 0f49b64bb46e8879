package root

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

func TestCommands_endAfterASignalAlthoughNobodyReadsTheirOutput(t *testing.T) {
	t.Run("watch", func(t *testing.T) {
		checkEndWithBlockedOutput(t, "watch", "configmaps")
	})
	t.Run("run", func(t *testing.T) {
		checkEndWithBlockedOutput(t, "run", "configmaps", "--", program(t, "by-name"))
	})
	t.Run("run --stream", func(t *testing.T) {
		checkEndWithBlockedOutput(t, "run", "configmaps", "--stream", "--grace", "1ms",
			"--", program(t, "misdirected"))
	})
}

// checkEndWithBlockedOutput interrupts a command in the middle of its first write.
func checkEndWithBlockedOutput(t *testing.T, command string, args ...string) {
	t.Helper()
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("good", "1")

	ctx, interrupt := context.WithCancelCause(t.Context())
	reader, stdout := io.Pipe()
	defer reader.Close()
	go func() {
		_, _ = reader.Read(make([]byte, 1))
		interrupt(cmdutil.ErrInterrupted)
	}()

	stderr := newTranscript()
	exited := make(chan int, 1)
	go func() {
		exited <- Main(ctx, cmdutil.Process{
			Args:   append([]string{"hark", command, "--kubeconfig", c.kubeconfig}, args...),
			Out:    stdout,
			Err:    stderr,
			Getenv: environment(nil).get,
			Hooks:  hurried,
		})
	}()

	select {
	case code := <-exited:
		if code != cmdutil.ExitError || !strings.Contains(stderr.String(), "the rest of the output is lost") {
			t.Errorf("exit %d; want 1, and a message about the lost output:\n%s", code, stderr)
		}
	case <-time.After(patience):
		t.Errorf("the command hangs:\n%s", stderr)
	}
}
