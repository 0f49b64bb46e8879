package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/binaries"
)

var rewrite = flag.Bool("rewrite", false, "write what happens now to testdata instead of comparing")

// childVariable makes the test binary run as the program. A process can run only one server.
const childVariable = "HARK_TEST_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) != "" || binaries.ProgramName(os.Args) != "" {
		main()
	}
	m.Run()
}

func TestRun_explainsItsUsageInBothLanguages(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "empty", "")
	for _, tc := range []struct {
		args   string
		code   int
		en, zh string
	}{
		{"--help", exitDone, "Simulate scheduler", "模拟调度器、"},
		{"envtest -h", exitDone, "Directory for the programs", "存放程序的目录"},
		{"now", exitUsage, `unknown command "now"`, "未知的命令"},
		{"envtest pth", exitUsage, "try: hark-apiserver envtest path", "未知的命令"},
		{"envtest path --dir empty/x", exitError, "--dir FOLDER", "--dir FOLDER"},
		{"--nope", exitUsage, "unknown flag", "unknown flag"},
		{"-o yaml", exitUsage, "text or json, not yaml", "不能是 yaml"},
		{"--for -1s", exitUsage, "negative: -1s", "负数：-1s"},
		{"--addr 8001", exitUsage, "missing port", "必须是 HOST:PORT"},
		{"--addr :8001", exitUsage, "--addr 127.0.0.1:8001, or", "可从其他机器访问"},
		{"--addr [::]:0", exitUsage, "other machines", "--addr 127.0.0.1:0；"},
		{"--load - --load -", exitUsage, "given once", "只能用一次"},
		{"--load none", exitError, "try: ls -l none", "try: ls -l none"},
		{"--load .", exitError, "is a directory", "try: ls -l ."},
		{"--kubeconfig-out .", exitError, "does not exist yet", "尚不存在"},
		{"--kubeconfig-out none/config", exitError, "another directory", "换一个目录"},
	} {
		for lang, want := range map[string]string{"en": tc.en, "zh": tc.zh} {
			got := run(t.Context(), append(strings.Fields(tc.args), "--lang", lang)...)
			if all := got.out + got.err; got.code != tc.code || !strings.Contains(all, want) || strings.Contains(all, "%!") {
				t.Errorf("%s in %s: %s; want exit %d and %q", tc.args, lang, got, tc.code, want)
			}
		}
	}
}

// tempDir returns a folder whose path has no symbolic link.
func tempDir(t *testing.T) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// invocation is the result of a command.
type invocation struct {
	out, err string
	code     int
}

func (i invocation) String() string { return fmt.Sprintf("%s%sexit %d", i.out, i.err, i.code) }

// command returns the program, in English.
func command(ctx context.Context, args ...string) *exec.Cmd {
	self, _ := os.Executable() // Run fails without it
	cmd := exec.CommandContext(ctx, self, args...)
	cmd.Env = append(os.Environ(), childVariable+"=1", "LC_ALL=C")
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, patience
	return cmd
}

func run(ctx context.Context, args ...string) invocation {
	var out, err strings.Builder
	cmd := command(ctx, args...)
	cmd.Stdout, cmd.Stderr = &out, &err
	_ = cmd.Run()
	return invocation{out.String(), err.String(), cmd.ProcessState.ExitCode()}
}

// patience is the timeout of waits in tests.
const patience = time.Minute

// transcript is an output that a test can wait for.
type transcript struct {
	mu      sync.Mutex
	text    strings.Builder
	changed chan struct{} // closed with the next write
}

func newTranscript() *transcript { return &transcript{changed: make(chan struct{})} }

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text.Write(p)
	close(t.changed)
	t.changed = make(chan struct{})
	return len(p), nil
}

func (t *transcript) now() (string, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String(), t.changed
}

func (t *transcript) String() string {
	text, _ := t.now()
	return text
}

// live is a command that runs while the test continues.
type live struct {
	t        *testing.T
	out, err *transcript
	cancel   context.CancelCauseFunc
	ended    chan struct{}
	code     int
}

// until waits until the text of a stream meets a condition.
func (l *live) until(stream *transcript, what string, met func(text string) bool) {
	l.t.Helper()
	limit := time.NewTimer(patience)
	defer limit.Stop()
	for {
		text, changed := stream.now()
		if met(text) {
			return
		}
		select {
		case <-changed:
		case <-l.ended:
			if text, _ := stream.now(); met(text) {
				return
			}
			l.t.Fatalf("exit %d without %s\nstdout:\n%s\nstderr:\n%s", l.code, what, l.out, l.err)
		case <-limit.C:
			l.t.Fatalf("no %s\nstdout:\n%s\nstderr:\n%s", what, l.out, l.err)
		}
	}
}

// prints waits for a text on standard output.
func (l *live) prints(text string) {
	l.t.Helper()
	l.until(l.out, "stdout "+text, func(all string) bool { return strings.Contains(all, text) })
}

// interrupt stops the command as Ctrl+C does, and returns the exit code.
func (l *live) interrupt() int {
	l.cancel(nil)
	return l.exit()
}

// exit waits until the command ends, and returns the exit code.
func (l *live) exit() int {
	l.t.Helper()
	select {
	case <-l.ended:
	case <-time.After(patience):
		l.t.Fatalf("it does not end\nstdout:\n%s\nstderr:\n%s", l.out, l.err)
	}
	return l.code
}

// start runs the command until the test ends or interrupts it.
func start(t *testing.T, args ...string) *live {
	return startWithInput(t, strings.NewReader(""), args...)
}

func startWithInput(t *testing.T, in io.Reader, args ...string) *live {
	ctx, cancel := context.WithCancelCause(t.Context())
	l := &live{t: t, out: newTranscript(), err: newTranscript(), cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer close(l.ended)
		cmd := command(ctx, args...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = in, l.out, l.err
		_ = cmd.Run()
		l.code = cmd.ProcessState.ExitCode()
	}()
	t.Cleanup(func() { l.interrupt() })
	return l
}
