package root

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

func init() {
	// The first argument has the fields of each answer, and the second is the
	// exit code.
	roles["throttled"] = func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			var r struct{ ID string }
			if err := json.Unmarshal(in.Bytes(), &r); err != nil {
				os.Exit(9)
			}
			writeResult(fmt.Sprintf(`{"id":%q,%s}`, r.ID, os.Args[1]))
		}
		if os.Args[2] != "0" {
			os.Exit(1)
		}
	}
}

func TestRun_retriesAtTheTimeOfTheAnswer(t *testing.T) {
	const failure, again = `"error":"busy","retryAfter":"2h"`, `"retry":true,"retryAfter":"2h"`
	for _, tc := range []struct{ flag, answer, code, want string }{
		{"--stream=false", failure, "0", "next try in 2h"},
		{"--stream=false", `"retryAfter":"2h"`, "1", "next try in 2h"},
		{"--stream", failure, "0", "next try in 2h"},
		{"--stream", again, "0", "asked for a retry, in 2h"},
	} {
		c := newCluster(t, harktest.Options{})
		c.createConfigMap("a", "1")
		hark := c.run("configmaps", tc.flag, "--", program(t, "throttled"), tc.answer, tc.code).listens(1)
		hark.says(tc.want)

		code := hark.interrupt()
		if blames := strings.Contains(hark.err.String(), "fix the program"); code != cmdutil.ExitError ||
			blames != (tc.answer != again) {
			t.Errorf("%+v: exit %d\n%s", tc, code, hark.err)
		}
	}
}

func TestRun_rejectsBadFlagsOfTheQueue(t *testing.T) {
	for _, flag := range []string{
		"--retry-limit=10", "--retry-limit=0/1s", "--retry-limit=1/0s",
		"--fair-by=label:", "--fair-by=label:a b",
	} {
		name, _, _ := strings.Cut(flag, "=")
		got := run(t.Context(), nil, "hark", "run", "pods", flag, "--", program(t, "env"))
		if got.code != cmdutil.ExitUsage || !strings.HasPrefix(got.err, "error: "+name+" must be ") {
			t.Errorf("%s: exit %d\n%s", flag, got.code, got.err)
		}
	}
}
