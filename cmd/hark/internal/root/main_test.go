package root

import (
	"context"
	"errors"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

func TestNewEnv_takesTheUsageFromTheNameOfTheProgram(t *testing.T) {
	for program, want := range map[string]string{
		"hark":                           "hark",
		"/usr/local/bin/hark":            "hark",
		"./hark.exe":                     "hark",
		"main":                           "hark",
		"kubectl-hark":                   "kubectl hark",
		"/opt/bin/kubectl-hark":          "kubectl hark",
		"kubectl-hark.exe":               "kubectl hark",
		"/opt/bin/kubectl_complete-hark": "kubectl hark",
	} {
		s := cmdutil.NewEnv(cmdutil.Process{Args: []string{program, "watch", ""}, Getenv: environment(nil).get})
		if s.ProgramName != want {
			t.Errorf("%s is called as %q; want %q", program, s.ProgramName, want)
		}

		wantArgs := []string{"watch", ""}
		if strings.Contains(program, "complete") {
			wantArgs = []string{"__complete", "watch", ""}
		}
		if !slices.Equal(s.Arguments, wantArgs) {
			t.Errorf("%s parses %q; want %q", program, s.Arguments, wantArgs)
		}
	}
}

func TestNewEnv_readsTheLanguageFromItsArguments(t *testing.T) {
	for _, tc := range []struct {
		args string
		want text.Lang
	}{
		{"watch pods", text.English},
		{"--lang zh watch pods", text.Chinese},
		{"watch pods --lang=zh", text.Chinese},
		{"watch pods --lang=zh --lang en", text.English},
		{"watch pods --lang", text.English},
		{"watch pods -- --lang zh", text.English},
		{"watch pods --language zh", text.English},
	} {
		s := cmdutil.NewEnv(cmdutil.Process{
			Args:   append([]string{"hark"}, strings.Fields(tc.args)...),
			Getenv: environment(nil).get,
		})
		if s.Lang != tc.want {
			t.Errorf("%s speaks %q; want %q", tc.args, s.Lang, tc.want)
		}
	}
}

func TestHelp_usesTheLanguageOfTheLocale(t *testing.T) {
	got := run(t.Context(), environment{"LANG": "zh_CN.UTF-8"}, "hark", "--help")
	if !strings.Contains(got.out, "用法：") || got.code != cmdutil.ExitDone {
		t.Errorf("help with a Chinese locale:\n%s", got)
	}
}

func TestParseTargets_readsKindsAndNames(t *testing.T) {
	for args, want := range map[string][]selection.Target{
		"pods":                     {{Kind: "pods"}},
		"pods tmp":                 {{Kind: "pods", Name: "tmp"}},
		"pods,deployments.v1.apps": {{Kind: "pods"}, {Kind: "deployments.v1.apps"}},
		"pods,svc a b": {
			{Kind: "pods", Name: "a"}, {Kind: "pods", Name: "b"},
			{Kind: "svc", Name: "a"}, {Kind: "svc", Name: "b"},
		},
		"pod/tmp deploy/web pod/tmp": {{Kind: "pod", Name: "tmp"}, {Kind: "deploy", Name: "web"}},
		"pods,pods":                  {{Kind: "pods"}},
	} {
		got, err := selection.ParseTargets(strings.Fields(args))
		if d := cmp.Diff(want, got, cmp.AllowUnexported(selection.Target{})); d != "" || err != nil {
			t.Errorf("parseTargets(%s): %v (-want +got):\n%s", args, err, d)
		}
	}
}

// brokenPipeError returns this system's error for a write to a pipe whose reader
// has gone.
func brokenPipeError(t *testing.T) error {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()

	// A process that another test is just starting may hold the reader briefly.
	for err == nil {
		_, err = w.WriteString("x")
	}
	return err
}

// failingWriter returns err from the second write on.
type failingWriter struct {
	err    error
	writes int
}

func (w *failingWriter) Write(p []byte) (int, error) {
	w.writes++
	if w.writes > 1 {
		return 0, w.err
	}
	return len(p), nil
}

func TestReportResult_failsForAFullDiskButNotForAClosedPipe(t *testing.T) {
	for _, tc := range []struct {
		err  error
		code int
		said string
	}{
		{brokenPipeError(t), cmdutil.ExitDone, ""},
		{io.ErrClosedPipe, cmdutil.ExitDone, ""},
		{errors.New("no space left on device"), cmdutil.ExitError, "error: no space left on device\n"},
	} {
		var said strings.Builder
		s := cmdutil.NewEnv(cmdutil.Process{
			Out:    &failingWriter{err: tc.err, writes: 1},
			Err:    &said,
			Getenv: environment(nil).get,
		})

		_, err := s.Stdout.Write([]byte("x"))
		if code := reportResult(s, err); code != tc.code || said.String() != tc.said {
			t.Errorf("%v: exit %d, %q; want %d, %q", tc.err, code, said.String(), tc.code, tc.said)
		}

		// The result is the same if the command ignores the error of Write.
		said.Reset()
		if code := reportResult(s, nil); code != tc.code || said.String() != tc.said {
			t.Errorf("%v, unseen: exit %d, %q; want %d, %q", tc.err, code, said.String(), tc.code, tc.said)
		}
	}
}

// The connection to the server can break with the same error as the output.
func TestReportResult_failsForABrokenPipeThatIsNotTheOutput(t *testing.T) {
	var said strings.Builder
	env := cmdutil.NewEnv(cmdutil.Process{Out: io.Discard, Err: &said, Getenv: environment(nil).get})

	if code := reportResult(env, brokenPipeError(t)); code == cmdutil.ExitDone || said.Len() == 0 {
		t.Errorf("exit %d, %q; want a failure", code, said.String())
	}
}

func TestOutput_writesNothingAfterAnError(t *testing.T) {
	w := &failingWriter{err: syscall.EPIPE, writes: 1}
	o := cmdutil.NewEnv(cmdutil.Process{Out: w, Getenv: environment(nil).get}).Stdout

	for range 3 {
		if _, err := o.Write([]byte("x")); err != syscall.EPIPE {
			t.Errorf("Write: %v; want the first error", err)
		}
	}
	if w.writes != 2 {
		t.Errorf("%d writes reached the writer; want none after the one that failed", w.writes-1)
	}
}

func TestEndsAfter_setsNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := cmdutil.EndsAfter(t.Context(), time.Minute, cmdutil.ErrTimeUp)
		defer cancel()
		if deadline, ok := ctx.Deadline(); ok {
			t.Errorf("it shows %s, which makes client-go's rate limiter fail early", deadline)
		}
		synctest.Sleep(time.Minute) // virtual time
		if context.Cause(ctx) != cmdutil.ErrTimeUp {
			t.Errorf("cause %v; want %v", context.Cause(ctx), cmdutil.ErrTimeUp)
		}
	})
}

func TestVersion_showsTheBuild(t *testing.T) {
	got := buildOf(&debug.BuildInfo{
		Main: debug.Module{Path: "github.com/gocampus/hark", Version: "v0.2.0"},
		Deps: []*debug.Module{{Path: "k8s.io/client-go", Version: "v0.37.2"}},
		Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: "0123456789abcdef"},
			{Key: "vcs.modified", Value: "true"},
			{Key: "vcs.time", Value: "2026-01-02T03:04:05Z"},
		},
	})
	want := buildDescription{
		Schema:   "hark.version/v1",
		Version:  "v0.2.0",
		Commit:   "0123456789abcdef",
		Date:     "2026-01-02T03:04:05Z",
		Modified: true,
		Go:       got.Go,
		Platform: got.Platform,
		ClientGo: "v0.37.2",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}

	if line := got.String(); !strings.Contains(line, "hark v0.2.0 (go") ||
		!strings.Contains(line, "commit 0123456789ab+changes)") {
		t.Errorf("String = %q", line)
	}

	if unknown := buildOf(nil); unknown.Version != "devel" {
		t.Errorf("version without build information is %q", unknown.Version)
	}
}

func TestVersion_printsTextOrJSON(t *testing.T) {
	plain := run(t.Context(), nil, "hark", "version")
	if plain.code != 0 || !strings.HasPrefix(plain.out, "hark ") || strings.Count(plain.out, "\n") != 1 {
		t.Errorf("version: %s", plain)
	}

	if flag := run(t.Context(), nil, "hark", "--version"); flag != plain {
		t.Errorf("--version: %s; want %s", flag, plain)
	}

	document := run(t.Context(), nil, "hark", "version", "-o", "json")
	if document.code != 0 || !strings.HasPrefix(document.out, `{"schema":"hark.version/v1","version":"`) {
		t.Errorf("version -o json: %s", document)
	}
}

func TestHelp_explainsEveryFlagInBothLanguages(t *testing.T) {
	for _, lang := range []string{"en", "zh"} {
		commands := []*cobra.Command{newRoot(cmdutil.NewEnv(cmdutil.Process{
			Args:   []string{"hark", "--lang", lang},
			Getenv: environment(nil).get,
		}))}

		// The slice grows by the subcommands of each command that is visited.
		for i := 0; i < len(commands); i++ {
			commands = append(commands, commands[i].Commands()...)
			commands[i].LocalFlags().VisitAll(func(flag *pflag.Flag) {
				value, usage := pflag.UnquoteUsage(flag)
				chinese := strings.ContainsFunc(usage, func(r rune) bool { return unicode.Is(unicode.Han, r) })
				// pflag names a value after its type unless the help gives it a name.
				if usage == "" || chinese != (lang == "zh") || strings.HasPrefix(value, "string") {
					t.Errorf("%s --%s in %s: value %q, help %q",
						commands[i].CommandPath(), flag.Name, lang, value, usage)
				}
			})
		}
	}
}
