package hook

import (
	"bufio"
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

func TestLooksLikeAnswer_acceptsOnlyAnExactAnswer(t *testing.T) {
	for line, want := range map[string]bool{
		`{}`: true, ` { } `: true, `{"park":"x"}`: true, `{"requeueAfter":"1s"}`: true,
		`{"retry":true}`: true, `{"error":""}`: true,
		``: false, `{`: false, `{} {}`: false, `[]`: false, `null`: false,
		`{"park":1}`: false, `{"other":1}`: false, `{"park":"x","a":1}`: false,
		`{"error":"x","error":null}`: false, `{"error":"x","Error":null}`: false,
		`done`: false, `{}}`: false, `{"error":"` + strings.Repeat("x", maxAnswer) + `"}`: false,
	} {
		if ok := looksLikeAnswer([]byte(line)); ok != want {
			t.Errorf("%.40s is an answer: %t; want %t", line, ok, want)
		}
	}
}

func FuzzAnswersNeverPanic(f *testing.F) {
	for _, line := range []string{
		`{}`,
		`{"park":null}`,
		`{"requeueAfter":"-1s"}`,
		`{"retry":false,"error":"x"}`,
		"{\"park\":\"\\ud800\"}",
	} {
		f.Add([]byte(line))
	}

	f.Fuzz(func(t *testing.T, line []byte) {
		a, err := parseAnswer(line, redactorOf(), text.English)
		if err != nil {
			return
		}
		if result, err := a.toResult(text.English); result.RequeueAfter < 0 || err != nil && result != (Result{}) {
			t.Errorf("%q: %+v, %v", line, result, err)
		}
	})
}

func FuzzSplitAnswers_losesOnlySpace(f *testing.F) {
	f.Add("{}{\n}\nx y\n{\"a\":\n")
	f.Add(`{"a":"` + strings.Repeat("x", 3*maxAnswer))

	f.Fuzz(func(t *testing.T, text string) {
		scanner := bufio.NewScanner(strings.NewReader(text))
		scanner.Buffer(nil, 2*maxAnswer)
		scanner.Split(splitAnswers)
		var tokens strings.Builder
		for scanner.Scan() {
			tokens.Write(scanner.Bytes())
		}

		withoutSpace := strings.NewReplacer(" ", "", "\t", "", "\r", "", "\n", "").Replace
		if withoutSpace(tokens.String()) != withoutSpace(text) {
			t.Errorf("%.200q became %.200q: %v", text, tokens.String(), scanner.Err())
		}
	})
}

// The lines are the same however the output is split into writes.
func FuzzLines_passEverythingOn(f *testing.F) {
	f.Add([]byte("a\nb\r\n\n{\"park\":\"x\"}\n"), uint64(1))
	f.Add([]byte("{\"park\":\"x\"}\n{\"park\":\"y\"}"), uint64(2))
	f.Add(bytes.Repeat([]byte("x"), 2*maxLine), uint64(3))

	f.Fuzz(func(t *testing.T, output []byte, seed uint64) {
		passed := func(cut func(rest int) int) (string, string) {
			var out bytes.Buffer
			l := &lineWriter{pass: func(block []byte) { out.Write(block) }}
			for rest := output; len(rest) > 0; {
				n := cut(len(rest))
				_, _ = l.Write(rest[:n])
				rest = rest[n:]
			}
			l.endLine()
			return out.String(), strings.Join(l.last, "\n")
		}

		random := rand.New(rand.NewPCG(seed, 0))
		whole, last := passed(func(rest int) int { return rest })
		pieces, lastOfPieces := passed(func(rest int) int { return 1 + random.IntN(rest) })
		if whole != pieces || last != lastOfPieces {
			t.Errorf("in one write %.200q, %q\nin pieces %.200q, %q", whole, last, pieces, lastOfPieces)
		}

		same := func(s string) string { return strings.NewReplacer("\n", "", "\r", "").Replace(s) }
		if got, want := same(whole), same(string(output)); got != want {
			t.Errorf("%.200q became %.200q", want, got)
		}
	})
}

func TestClip_keepsWholeCharacters(t *testing.T) {
	if got := truncate(strings.Repeat("错", 1000)); !utf8.ValidString(got) || len(got) < maxQuoted-3 {
		t.Errorf("%d bytes that end in %q", len(got), got[len(got)-5:])
	}
}

func TestAnswer_failsWithAReasonIfTheProgramGivesNone(t *testing.T) {
	for _, content := range []string{`{"error":""}`, `{"park":""}`} {
		a, err := parseAnswer([]byte(content), redactorOf(), text.English)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := a.toResult(text.English); err == nil || err.Error() == "" {
			t.Errorf("%s: error %q; want one with a text", content, err)
		}
	}
}
