package main

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

const commandTimeout = time.Minute

// The test runs the commands in transcript.txt and compares their output.
func TestKubectlWorksAgainstTheServer(t *testing.T) {
	needs(t, "kubectl", "sh", "sed", "tail")
	folder := filepath.Join("testdata", "kubectl")
	_, ready := serves(t, "--story", "--load", filepath.Join(folder, "loaded.yaml"))
	runner := &scriptRunner{t: t, folder: folder, environment: append(os.Environ(),
		"KUBECONFIG="+ready.Kubeconfig, "HOME="+t.TempDir(), "KUBECTL_EXTERNAL_DIFF=")}

	file := filepath.Join(folder, "transcript.txt")
	recorded := read(t, file)
	got := runner.runScript(recorded)
	if *rewrite {
		write(t, file, got)
	} else if d := cmp.Diff(recorded, got); d != "" {
		t.Errorf("-want +got (update with -rewrite):\n%s", d)
	}
}

// needs skips a test that lacks a program. In CI the test fails instead.
func needs(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		_, err := exec.LookPath(program)
		switch {
		case err == nil:
		case program == "kubectl" && os.Getenv("CI") == "true":
			t.Fatalf("no kubectl in PATH: %v", err)
		default:
			t.Skipf("no %s in PATH", program)
		}
	}
}

// scriptRunner runs commands and records their output.
type scriptRunner struct {
	t           *testing.T
	folder      string
	environment []string
	watch       *transcript // output of the command in the background
	seen        int         // lines of it that were recorded
}

// runScript returns the script with the current output below each command.
func (r *scriptRunner) runScript(script string) string {
	var out strings.Builder
	for line := range strings.Lines(script) {
		mark, command, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		switch mark {
		case "$":
			out.WriteString(line + r.run(command))
		case "&":
			out.WriteString(line)
			r.startInBackground(command)
		case "%":
			out.WriteString(line + r.waitForLine(command))
		case "#", "":
			out.WriteString(line)
		}
	}
	return out.String()
}

// command returns a command that runs a line in a shell.
func (r *scriptRunner) command(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Dir, cmd.Env = r.folder, r.environment
	cmd.WaitDelay = time.Second // a child of the shell may keep the output open
	return cmd
}

// run runs a command and returns its output.
func (r *scriptRunner) run(line string) string {
	ctx, cancel := context.WithTimeout(r.t.Context(), commandTimeout)
	defer cancel()
	r.t.Log(line)
	out, err := r.command(ctx, line).CombinedOutput()
	if ctx.Err() != nil {
		r.t.Fatalf("%s does not end:\n%s", line, out)
	}
	said := normalized(string(bytes.TrimLeft(out, "\n")))
	if err != nil {
		said += "[" + err.Error() + "]\n"
	}
	return said
}

// startInBackground starts a command that runs until the test ends.
func (r *scriptRunner) startInBackground(line string) {
	ctx, cancel := context.WithCancel(context.Background())
	cmd := r.command(ctx, "exec "+line)
	r.watch, r.seen = newTranscript(), 0
	cmd.Stdout = r.watch
	if err := cmd.Start(); err != nil {
		cancel()
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // a killed process returns an error
	})
}

// waitForLine waits for a line of the background command. It returns its new lines.
func (r *scriptRunner) waitForLine(beginning string) string {
	limit := time.NewTimer(commandTimeout)
	defer limit.Stop()
	for {
		text, changed := r.watch.now()
		lines := strings.SplitAfter(normalized(text), "\n")
		for i, line := range lines[r.seen:max(r.seen, len(lines)-1)] { // the last line may be incomplete
			if strings.HasPrefix(strings.Join(strings.Fields(line), " "), beginning) {
				from := r.seen
				r.seen += i + 1
				return strings.Join(lines[from:r.seen], "")
			}
		}
		select {
		case <-changed:
		case <-limit.C:
			r.t.Fatalf("no line begins %q in\n%s", beginning, text)
		}
	}
}

// These patterns replace text that differs between runs or between versions of kubectl.
var differences = []struct {
	pattern *regexp.Regexp
	instead string
}{
	{regexp.MustCompile(`(?m)^WARNING: version difference .*\n`), ""},
	{regexp.MustCompile(`(?m)(deleted|force deleted) from \S+ namespace$`), "$1"},
	{regexp.MustCompile(`(?m)(\s)\d+(?:ms|s|m\d*s?)(\s|$)`), "${1}AGE$2"},
	{regexp.MustCompile(`\bweb-[0-9a-z]{6,10}-[0-9a-z]{5}\b`), "web-HASH-HASH"},
	{regexp.MustCompile(`\bweb-[0-9a-z]{6,10}\b`), "web-HASH"},
	{regexp.MustCompile(`(?m) +$`), ""},
	{regexp.MustCompile(` {2,}`), "  "},
	{regexp.MustCompile(`(?m)^\n`), ""}, // in the script, empty lines separate sections
}

func normalized(text string) string {
	for _, d := range differences {
		text = d.pattern.ReplaceAllString(text, d.instead)
	}
	return text
}
