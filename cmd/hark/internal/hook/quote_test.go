package hook

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/display/diff"
)

func init() {
	roles["prints"] = func() { // the arguments are stdout or the answer, stderr and the exit code
		each(func(string) string {
			fmt.Fprintln(os.Stderr, os.Args[2])
			if os.Args[3] == "0" {
				return os.Args[1]
			}
			fmt.Println(os.Args[1])
			code, _ := strconv.Atoi(os.Args[3])
			os.Exit(code)
			return ""
		})
	}
}

func TestRun_quotesTheLastLinesWithoutSecretValues(t *testing.T) {
	token := "swordfish" + strings.Repeat("a", 900)
	r := question("login")
	r.Key.Kind = "Secret"
	r.Object["data"] = map[string]any{"token": base64.StdEncoding.EncodeToString([]byte(token))}
	// The removed password is "hunter22" in base64.
	r.Causes[0].Diff = &[]diff.Change{{Path: "data.password", Op: diff.Removed, Old: "aHVudGVyMjI="}}

	for _, c := range []struct{ stdout, stderr, code, want string }{
		{
			"working", "1\n2\n\nno such team\nsee the manual", "1",
			"exit code 1: 2; no such team; see the manual",
		},
		{"no such team", "", "1", "exit code 1: no such team"},
		{"", strings.Repeat("x", 600) + "\nlast", "1", "exit code 1: last"},
		{"", token + " is wrong", "1", "exit code 1: REDACTED is wrong"},
		{"hunter22 is old", "", "100", "exit code 100: REDACTED is old"},
		{`{"park":"` + token + `!"}`, "", "0", "REDACTED!"},
		{`{"park":"bad: hun\u001b[01;31mt\u001b[mer22"}`, "", "0", "bad: REDACTED"},
		{`{"error":"bad: hun\u001b[01;31mt\u001b[mer22"}`, "", "0", "bad: REDACTED"},
		{"", "bad: hun\x1b[01;31mt\x1b[mer22", "1", "exit code 1: bad: REDACTED"},
		{
			`{"error":"x","retryAfter":"` + token + `"}`, "", "0",
			`x; retryAfter is "REDACTED"; want a positive time in ms, s, m or h, such as 30s`,
		},
		{
			`{"` + token + `":1}`, "", "0",
			notValid +
				`: unknown field "REDACTED"; the fields are requeueAfter, park, retry, error, retryAfter and id`,
		},
		{
			`{"requeueAfter":"` + token + `"}`, "", "0",
			`requeueAfter is "REDACTED"; want a positive time in ms, s, m or h, such as 30s`,
		},
	} {
		output, program := &collected{}, command("prints", c.stdout, c.stderr, c.code)
		once, stream := &Once{Command: program, Output: output}, &Stream{Command: program, Output: output}
		for name, run := range map[string]func(context.Context, *Request) (Result, error){
			"once":   once.Run,
			"stream": stream.Run,
		} {
			if _, err := run(t.Context(), r); err == nil || err.Error() != c.want {
				t.Errorf("%s: %.80v; want %s", name, err, c.want)
			}
		}

		stream.Close()
		if strings.Contains(output.stderr(), "swordfish") || strings.Contains(output.stderr(), "er22") {
			t.Errorf("stderr has the value: %.80s", output.stderr())
		}
	}
}

func TestRun_passesOnColorsButQuotesNone(t *testing.T) {
	const colored = "\x1b[31mno such team\x1b[m"
	output := &collected{}
	once := &Once{Command: command("prints", `{"park":"\u001b[31mno\u001b[m"}`, colored, "0"), Output: output}

	if _, err := once.Run(t.Context(), question("web")); err == nil || err.Error() != "no" {
		t.Errorf("the error is %q; want no", err)
	}
	if !strings.Contains(output.stderr(), colored) {
		t.Errorf("stderr is %q; want %q", output.stderr(), colored)
	}
}
