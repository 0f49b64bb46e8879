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
		if strings.Contains(output.stderr(), "swordfish") {
			t.Errorf("stderr has the value: %.80s", output.stderr())
		}
	}
}
