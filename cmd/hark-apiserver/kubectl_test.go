package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/gocampus/hark/harktest"
)

const commandTimeout = time.Minute

func TestAPIServer_worksWithKubectl(t *testing.T) {
	needs(t, "kubectl", "sh", "sed", "tail")
	_, ready := serves(t, "--story", "--load", filepath.Join("testdata", "kubectl", "loaded.yaml"))
	runScript(t, "apiserver.txtar", ready.Kubeconfig)
}

// This test is not in package harktest, so that the library does not require testscript.
func TestHarktest_worksWithKubectl(t *testing.T) {
	needs(t, "kubectl", "sh", "sed", "tail")
	server := harktest.StartWith(t, harktest.Options{Story: &harktest.StoryOptions{
		ScheduleDelay: time.Millisecond, StartDelay: time.Millisecond, StopDelay: time.Millisecond,
	}})
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	if err := server.WriteKubeconfig(kubeconfig); err != nil {
		t.Fatal(err)
	}
	runScript(t, "harktest.txtar", kubeconfig)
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

// runScript runs a testscript with three further commands, which print normalized text to stdout:
//
//	kubectl ARGS   both streams of kubectl
//	sh LINE        both streams of a shell
//	await PREFIX   the next lines of watch.out, up to one with the prefix
func runScript(t *testing.T, name, kubeconfig string) {
	seen := 0
	testscript.Run(t, testscript.Params{
		Files:         []string{filepath.Join("testdata", "kubectl", name)},
		UpdateScripts: *rewrite,
		Setup: func(env *testscript.Env) error {
			env.Vars = append(env.Vars, "KUBECONFIG="+kubeconfig, "HOME="+env.WorkDir)
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"kubectl": execNormalized("kubectl"),
			"sh":      execNormalized("sh", "-c"),
			"await":   func(ts *testscript.TestScript, _ bool, args []string) { seen = awaitLine(ts, seen, args[0]) },
		},
	})
}

func execNormalized(program string, first ...string) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, wantFailure bool, args []string) {
		if err := ts.Exec(program, append(first, args...)...); (err != nil) != wantFailure {
			ts.Fatalf("error %v; want a failure: %t", err, wantFailure)
		}
		output := normalized(ts.ReadFile("stderr") + ts.ReadFile("stdout"))
		_, _ = io.WriteString(ts.Stdout(), output)
	}
}

// awaitLine returns the number of lines that it and earlier calls have printed.
func awaitLine(ts *testscript.TestScript, seen int, prefix string) int {
	for began := time.Now(); time.Since(began) < commandTimeout; time.Sleep(10 * time.Millisecond) {
		lines := strings.SplitAfter(normalized(ts.ReadFile("watch.out")), "\n")
		for i := seen; i < len(lines)-1; i++ { // the last line may be incomplete
			if strings.HasPrefix(strings.Join(strings.Fields(lines[i]), " "), prefix) {
				_, _ = io.WriteString(ts.Stdout(), strings.Join(lines[seen:i+1], ""))
				return i + 1
			}
		}
	}
	ts.Fatalf("no line begins with %q in\n%s", prefix, ts.ReadFile("watch.out"))
	return seen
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
	{regexp.MustCompile(`(?m)^\n`), ""},
}

func normalized(text string) string {
	for _, d := range differences {
		text = d.pattern.ReplaceAllString(text, d.instead)
	}
	return text
}
