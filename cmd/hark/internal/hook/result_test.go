package hook

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

func init() {
	// This role logs the name, which stands for text that a tenant controls, and
	// answers with its first line as the error.
	roles["logsName"] = func() {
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
	for role, want := range map[string][]string{
		"answersLate":  {"a", "b", "c"},
		"answersTwice": {"first", "first", "first"},
	} {
		s, out := newStream(t, role)
		if got := []string{ask(t, s, "a"), ask(t, s, "b"), ask(t, s, "c")}; !slices.Equal(got, want) {
			t.Errorf("%s: %q; want %q", role, got, want)
		}

		_ = s.Close()
		if !slices.Equal(out.warned(), []Warning{StrayAnswer, StrayAnswer, StrayAnswer}) {
			t.Errorf("%s: warnings %v; want three stray answers", role, out.warned())
		}
	}
}

func TestStream_warnsOnceOfAnswersOnStdout(t *testing.T) {
	s, out := newStream(t, "answersOnStdout")

	// The program never answers, so end the run once its output has arrived.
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
	// The answer races with the end of the program, so try several times.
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
	_ = s.Close()
	_, _ = (&Once{Command: s.Command, Output: out}).Run(t.Context(), question("a"))

	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}

func TestOnce_saysWhatIsWrongWithAnAnswer(t *testing.T) {
	for answer, want := range map[string]string{
		``:                           "it is empty",
		"\r\n":                       "it is empty",
		"\ufeff\n":                   "it is empty",
		`done`:                       "JSON syntax error near byte",
		`null`:                       "it is not a JSON object",
		`[{}]`:                       "it is not a JSON object",
		"\xff\xfe{":                  "JSON syntax error near byte",
		`{error:x}`:                  "JSON syntax error near byte",
		`{'error':'x'}`:              "JSON syntax error near byte",
		`{"retry":True}`:             "JSON syntax error near byte",
		`{"retry":true,}`:            "JSON syntax error near byte",
		"{\"error\":\"a\nb\"}":       "JSON syntax error near byte",
		`{"error":"x"`:               "JSON syntax error near byte 12",
		`{"error":"x}`:               "JSON syntax error near byte 12",
		`{} {}`:                      "write exactly one JSON object",
		`{}}`:                        "write exactly one JSON object",
		`{"requeue":true}`:           `unknown field "requeue"; the fields are`,
		`{"Error":"x"}`:              `unknown field "Error"`,
		`{"park":"a","park":"b"}`:    `duplicate field "park"`,
		`{"park":true}`:              "park has the wrong type",
		`{"error":{"code":1}}`:       "error has the wrong type",
		`{"id":1}`:                   "id has the wrong type",
		`{"retry":"true"}`:           "retry has the wrong type",
		`{"requeueAfter":30}`:        "requeueAfter has the wrong type",
		`{"requeueAfter":"30"}`:      `requeueAfter is "30"; want a positive time in ms, s, m or h`,
		`{"requeueAfter":"1d"}`:      `requeueAfter is "1d"; want a positive time in ms, s, m or h`,
		`{"retryAfter":"0s"}`:        `retryAfter is "0s"; want a positive time`,
		`{"retry":true,"error":"x"}`: "retry and error exclude each other",
	} {
		once := &Once{Command: command("answerInHex", hex.EncodeToString([]byte(answer))), Output: &collected{}}
		if _, err := once.Run(t.Context(), question("web")); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %s", answer, err, want)
		}
	}
}

// encodings holds the ways in which the tools of Windows write a text.
var encodings = map[string]encoding.Encoding{
	"UTF-8 with a mark": unicode.UTF8BOM,
	"UTF-16 LE":         unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
	"UTF-16 BE":         unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
}

func init() {
	roles["answersEncoded"] = func() { // with and without --stream; each answer has its own mark
		for in := json.NewDecoder(os.Stdin); ; {
			var r Request
			if in.Decode(&r) != nil {
				return
			}
			encoded, _ := encodings[os.Args[1]].NewEncoder().String(withID(`{"park":"没有"}`, r.ID) + "\r\n")
			writeResult(encoded)
		}
	}
}

func TestRun_readsAnAnswerAsWindowsWritesIt(t *testing.T) {
	for name := range encodings {
		once := &Once{Command: command("answersEncoded", name), Output: &collected{}}
		if _, err := once.Run(t.Context(), question("web")); err == nil || err.Error() != "没有" {
			t.Errorf("%s: error %v; want the reason in the answer", name, err)
		}

		s, _ := newStream(t, "answersEncoded")
		s.Command.Args = []string{name}
		for range 2 {
			if got := ask(t, s, "web"); got != "park: 没有" {
				t.Errorf("%s, with --stream: %s; want the reason in the answer", name, got)
			}
		}
	}
}
