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
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func init() {
	roles["exit"] = func() { // exit CODE RESULT STDOUT
		if os.Args[2] != "" {
			writeResult(os.Args[2])
		}
		fmt.Print(os.Args[3])
		fmt.Fprintln(os.Stderr, "said\n ")
		code, _ := strconv.Atoi(os.Args[1])
		os.Exit(code)
	}
	roles["answerInHex"] = func() { // on Windows, an argument must be valid Unicode
		answer, _ := hex.DecodeString(os.Args[1])
		writeResult(string(answer))
	}
	roles["show"] = func() {
		_, _ = io.Copy(os.Stdout, os.Stdin)
		for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
			name, _, _ := strings.Cut(variable, "=")
			varies := name == roleVariable || name == resultVariable
			isOfTheTestRun := name == "HARK_SEED" || strings.HasPrefix(name, "HARK_TEST_")
			if strings.HasPrefix(name, "HARK_") && !varies && !isOfTheTestRun {
				fmt.Println(variable)
			}
		}
		fmt.Println(os.Args[1:])
	}
	roles["flood"] = func() { // 100 MB
		line := []byte(strings.Repeat("x", 99) + "\n")
		block := []byte(strings.Repeat(string(line), 1000))
		for range 1000 {
			_, _ = os.Stdout.Write(block)
		}
		writeResult(`{"requeueAfter":"1m"}`)
	}
	roles["binary"] = func() { _, _ = os.Stdout.Write(everyByte()) }
	roles["endless"] = func() { time.Sleep(time.Hour) }
	roles["readsNothing"] = func() {}
}

// everyByte returns binary output with lines of many lengths. Some are longer than the limit.
func everyByte() []byte {
	out := make([]byte, 3*maxLine+17)
	for i := range out {
		out[i] = byte(i * i / 7)
		if i > maxLine/2 && out[i] == '\n' { // the second half is one very long line
			out[i] = 0
		}
	}
	return out
}

func TestOnce_combinesExitCodeAndAnswer(t *testing.T) {
	wrongType := notValid + `: park has the wrong type; retry is true or false, ` +
		`and the other fields are strings, such as "30s" for a time`
	for _, tc := range []struct {
		code   int
		answer string
		result Result
		err    string
	}{
		{code: 0},
		{code: 1, answer: "\n", err: "exit code 1: said"},
		{code: 75, answer: "\n", err: ErrAgain.Error()},
		{code: 0, answer: `{}`},
		{code: 75, err: ErrAgain.Error()},
		{code: 100, err: "exit code 100: said"},
		{code: 1, err: "exit code 1: said"},
		{code: 42, err: "exit code 42: said"},
		{
			code:   0,
			answer: "{\n  \"requeueAfter\": \"30s\"\n}\n",
			result: Result{RequeueAfter: 30 * time.Second},
		},
		{code: 0, answer: `{"park":"no such team"}` + "\r\n", err: "no such team"},
		{code: 0, answer: `{"retry":true}`, err: ErrAgain.Error()},
		{code: 0, answer: `{"error":"went wrong"}`, err: "went wrong"},
		{code: 1, answer: `{"error":"went wrong"}`, err: "exit code 1: went wrong"},
		{code: 100, answer: `{"park":"no such team"}`, err: "no such team"},
		{code: 1, answer: `{"park":"no such team"}`, err: "exit code 1: said"},
		{code: 1, answer: `{}`, err: "exit code 1: said"},
		{code: 1, answer: `{"park":1}`, err: "exit code 1: said; " + wrongType},
		{code: 75, answer: `{"park":1}`, err: ErrAgain.Error() + "; " + wrongType},
		{code: 100, answer: `{"park":1}`, err: "exit code 100: said; " + wrongType},
		{code: 100, answer: `{"park":""}`, err: "exit code 100: said"},
		{code: 75, answer: `{"requeueAfter":"30s"}`, err: ErrAgain.Error()},
		{
			code:   0,
			answer: `{"requeueAfter":"soon"}`,
			err:    `requeueAfter is "soon"; want a positive time in ms, s, m or h, such as 30s`,
		},
		{
			code:   1,
			answer: `{"retryAfter":"soon"}`,
			err:    `exit code 1: said; retryAfter is "soon"; want a positive time in ms, s, m or h, such as 30s`,
		},
		{code: 0, answer: `{"retryAfter":"1s"}`, err: noReason},
		{
			code:   0,
			answer: `{"retryAfter":"1s","park":"no"}`,
			err:    notValid + ": park and retryAfter exclude each other",
		},
	} {
		var out collected
		once := &Once{Command: command("exit", strconv.Itoa(tc.code), tc.answer, "hello"), Output: &out}
		result, err := once.Run(t.Context(), question("web"))

		message := ""
		if err != nil {
			message = err.Error()
		}
		if result != tc.result || message != tc.err {
			t.Errorf("exit %d %q: %+v, error %q\nwant %+v, %q",
				tc.code, tc.answer, result, message, tc.result, tc.err)
		}

		if out.stdout() != "hello\n" {
			t.Errorf("stdout passed on as %q", out.stdout())
		}

		_, parks := errors.AsType[*ParkError](err)
		if wantPark := tc.code == 100 || strings.HasPrefix(tc.err, "no such"); parks != wantPark {
			t.Errorf("exit %d %q parks: %t; want %t", tc.code, tc.answer, parks, wantPark)
		}
		if out.stderr() != "said\n \n" {
			t.Errorf("stderr passed on as %q", out.stderr())
		}
	}
}

func TestOnce_givesTheProgramTheWholeRequest(t *testing.T) {
	var out collected
	r := question("we$b {name}")
	once := &Once{
		Command: command("show", "{namespace}/{kind} {}", "$HOME;*", "{other}"),
		Output:  &out,
	}
	if _, err := once.Run(t.Context(), r); err != nil {
		t.Fatal(err)
	}

	lines := strings.Split(strings.TrimSuffix(out.stdout(), "\n"), "\n")
	want := []string{
		`{"schema":"hark.run/v1","key":{"apiVersion":"v1","kind":"Pod","resource":"pods","namespace":"default","name":"we$b {name}"},` +
			`"type":"MODIFIED","object":{"kind":"Pod","metadata":{"name":"we$b {name}","resourceVersion":"7"},"text":"<&>"},"last":null,` +
			`"causes":[{"type":"MODIFIED","cause":"watch","resourceVersion":"6","time":"0001-01-01T00:00:00Z","diff":[{"path":"spec.x","old":1,"new":2}]},` +
			`{"type":"MODIFIED","cause":"watch","resourceVersion":"7","time":"0001-01-01T00:00:00Z","own":true,"diff":[{"path":"spec.x","old":1,"new":2}]},` +
			`{"type":"MODIFIED","cause":"resync","resourceVersion":"7","time":"0001-01-01T00:00:00Z","diff":[]}],` +
			`"merged":1,"attempt":2,"deadline":"2026-01-02T03:04:05.000000006Z"}`,
		"HARK_API_VERSION=v1",
		"HARK_ATTEMPT=2",
		"HARK_CAUSE=watch,resync",
		"HARK_DEADLINE=2026-01-02T03:04:05.000000006Z",
		"HARK_KEY=pods/default/we$b {name}",
		"HARK_KIND=Pod",
		"HARK_MERGED=1",
		"HARK_NAME=we$b {name}",
		"HARK_NAMESPACE=default",
		"HARK_RESOURCE=pods",
		"HARK_RESOURCE_VERSION=7",
		"HARK_SCHEMA=hark.run/v1",
		"HARK_TYPE=MODIFIED",
		"[default/Pod {} $HOME;* {other}]",
	}
	if d := cmp.Diff(want, lines); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestRequest_hasNullAndTheLastStateForADeletedObject(t *testing.T) {
	r := question("web")
	r.Object, r.Last, r.Deadline = nil, r.Object, nil
	line, err := r.appendLine(nil)
	if err != nil {
		t.Fatal(err)
	}

	var request map[string]any
	if err := json.Unmarshal(line, &request); err != nil {
		t.Fatal(err)
	}
	if object, has := request["object"]; object != nil ||
		!has || request["last"] == nil || request["deadline"] != nil {
		t.Errorf("request %s", line)
	}

	if env := strings.Join(r.environment(), "\n"); !strings.Contains(env, "HARK_RESOURCE_VERSION=7\n") ||
		!strings.HasSuffix(env, "HARK_DEADLINE=") {
		t.Errorf("environment %s", env)
	}
}

func TestOnce_passesOnAHundredMegabytes(t *testing.T) {
	out := collected{forget: true}
	once := &Once{Command: command("flood"), Output: &out}
	result, err := once.Run(t.Context(), question("web"))
	if err != nil || result.RequeueAfter != time.Minute || out.bytes != 100_000_000 {
		t.Errorf("%+v, %v, %d bytes; want one minute and 100,000,000", result, err, out.bytes)
	}
}

func TestOnce_losesNoByteOfBinaryOutput(t *testing.T) {
	var out collected
	once := &Once{Command: command("binary"), Output: &out}
	if _, err := once.Run(t.Context(), question("web")); err != nil {
		t.Fatal(err)
	}

	// Long lines are split, and a "\r" before a line end is removed. All other bytes are the same.
	same := func(s string) string { return strings.NewReplacer("\n", "", "\r", "").Replace(s) }
	if got, want := same(out.stdout()), same(string(everyByte())); got != want {
		t.Errorf("got %d bytes; want %d", len(got), len(want))
	}
	for line := range strings.Lines(out.stdout()) {
		if len(line) > maxLine+1 {
			t.Errorf("a line of %d bytes", len(line))
		}
	}
}

var errTime = errors.New("its time is up")

// soon returns a context that ends soon with errTime.
func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithCancelCause(t.Context())
	timer := time.AfterFunc(200*time.Millisecond, func() { cancel(errTime) })
	t.Cleanup(func() { timer.Stop() })
	return ctx
}

func TestOnce_stopsAProgramThatExceedsItsTime(t *testing.T) {
	once := &Once{Command: command("endless"), Output: &collected{}, KillAfter: 50 * time.Millisecond}
	if _, err := once.Run(soon(t), question("web")); err != errTime {
		t.Errorf("error %v; want the cause", err)
	}
}

func TestOnce_allowsAProgramToIgnoreItsInput(t *testing.T) {
	once := &Once{Command: command("readsNothing"), Output: &collected{}}
	r := question("web")
	r.Object["huge"] = strings.Repeat("x", 1<<20)
	if _, err := once.Run(t.Context(), r); err != nil {
		t.Errorf("error %v", err)
	}
}

func TestOnce_failsForAMissingProgram(t *testing.T) {
	once := &Once{Command: Command{Path: os.Args[0] + "-is-not-there"}, Output: &collected{}}
	if _, err := once.Run(t.Context(), question("web")); err == nil {
		t.Error("no error")
	}
}
