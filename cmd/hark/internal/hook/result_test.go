package hook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func init() {
	roles["logsName"] = func() { // logs text of a tenant, and answers with the name's first line
		each(func(name string) string {
			fmt.Println(name)
			fmt.Fprintln(os.Stderr, name)
			first, _, _ := strings.Cut(name, "\n")
			return fmt.Sprintf(`{"error":%q}`, first)
		})
	}
	roles["answersLate"] = func() { // repeats its previous answer when the next request has come
		previous := "{}"
		for in := json.NewDecoder(os.Stdin); ; {
			var r Request
			if in.Decode(&r) != nil {
				return
			}
			writeResult(previous + "\n" + withID(fmt.Sprintf(`{"error":%q}`, r.Key.Name), r.ID))
			previous = withID("{}", r.ID)
		}
	}
	roles["answersTwice"] = func() { each(func(string) string { return `{"error":"first"}{}` }) }
	roles["answersOnStdout"] = func() {
		fmt.Println("{}\n{}")
		_, _ = io.Copy(io.Discard, os.Stdin)
	}
	roles["answersAndEnds"] = func() {
		var r Request
		_ = json.NewDecoder(os.Stdin).Decode(&r)
		writeResult(withID(`{"error":"the last word"}`, r.ID))
	}
}

func TestStream_takesNoAnswerFromTheOutput(t *testing.T) {
	s, _ := newStream(t, "logsName")
	for _, name := range []string{"tenant\n{}", "victim", "tenant\n{\"retry\":true}", "victim"} {
		want, _, _ := strings.Cut(name, "\n")
		if got := ask(t, s, name); got != want {
			t.Errorf("%q: %s; want the error %s", name, got, want)
		}
	}
}

func TestOnce_takesNoResultFromTheOutput(t *testing.T) {
	for _, line := range []string{`{"park":"by a tenant"}`, `{"requeueAfter":"1ns"}`} {
		var out collected
		once := &Once{Command: command("exit", "0", "", "working on x\n"+line+"\n"), Output: &out}
		result, err := once.Run(t.Context(), question("web"))
		if result != (Result{}) || err != nil {
			t.Errorf("%s: %+v, %v; want done", line, result, err)
		}
		if !strings.Contains(out.stdout(), line) {
			t.Errorf("%s was not passed on: %q", line, out.stdout())
		}
		if !slices.Equal(out.warned(), []Warning{AnswerOnStdout}) {
			t.Errorf("%s: warnings %v; want the hint", line, out.warned())
		}
	}
}

func TestStream_ignoresAndReportsStrayAnswers(t *testing.T) {
	for role, want := range map[string][]string{"answersLate": {"a", "b", "c"}, "answersTwice": {"first", "first", "first"}} {
		s, out := newStream(t, role)
		if got := []string{ask(t, s, "a"), ask(t, s, "b"), ask(t, s, "c")}; !slices.Equal(got, want) {
			t.Errorf("%s: %q; want %q", role, got, want)
		}
		s.Close()
		if !slices.Equal(out.warned(), []Warning{StrayAnswer, StrayAnswer, StrayAnswer}) {
			t.Errorf("%s: warnings %v; want three stray answers", role, out.warned())
		}
	}
}

func TestStream_warnsOnceOfAnswersOnStdout(t *testing.T) {
	s, out := newStream(t, "answersOnStdout")
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for out.stdout() != "{}\n{}\n" {
			time.Sleep(time.Millisecond)
		}
	}()
	if _, err := s.Run(ctx, question("a")); !errors.Is(err, ErrSilent) {
		t.Errorf("error %v; want no answer", err)
	}
	if !slices.Equal(out.warned(), []Warning{AnswerOnStdout}) {
		t.Errorf("warnings %v; want one hint", out.warned())
	}
}

func TestStream_readsTheAnswerOfAProgramThatHasEnded(t *testing.T) {
	for range 10 {
		s, _ := newStream(t, "answersAndEnds")
		if got := ask(t, s, "a"); got != "the last word" {
			t.Fatal(got)
		}
	}
}

func TestRun_leavesNoResultFiles(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	s, out := newStream(t, "answersAndEnds")
	ask(t, s, "a")
	s.Close()
	_, _ = (&Once{Command: s.Command, Output: out}).Run(t.Context(), question("a"))
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}
