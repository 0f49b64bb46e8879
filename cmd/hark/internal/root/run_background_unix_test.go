//go:build unix

package root

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/testenv"
)

// setsidRecipe returns the command with which the reference starts JOB so that
// it outlives its run.
func setsidRecipe(t *testing.T) string {
	t.Helper()
	match := regexp.MustCompile(`(?m)^    (setsid .*JOB.*)$`).FindStringSubmatch(read(t, "../../../../docs/cli/run.md"))
	if match == nil {
		t.Fatal("run.md has no command that runs setsid")
	}
	return match[1]
}

func TestRun_failsIfAJobOfTheProgramCannotFinish(t *testing.T) {
	testenv.NeedsPrograms(t, "sh", "sleep", "setsid")
	const (
		// These end with the test, whose end removes the directory.
		detached = `setsid sh -c 'while [ -d "$JOB_DIR" ]; do sleep 0.1; done'`
		answers  = `while read -r line; do id=${line#*'"id":"'}; echo "{\"id\":\"${id%%'"'*}\"}" >"$HARK_RESULT"; done`
	)
	t.Setenv("JOB_DIR", t.TempDir())
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")

	for _, tc := range []struct {
		flag, script string
		code         int
		namesRecipe  bool
	}{
		{"--lang=en", "sleep 600 &", cmdutil.ExitError, true},
		{"--lang=zh", "sleep 600 >/dev/null 2>&1 &", cmdutil.ExitError, true},
		{"--lang=en", detached + " &", cmdutil.ExitError, true},
		{"--lang=en", detached + " >/dev/null 2>&1 &", cmdutil.ExitDone, false},
		{"--lang=en", "sleep 0 & wait", cmdutil.ExitDone, false},
		{"--lang=en", `sleep 600 >/dev/null 2>&1 & trap "kill $!" EXIT`, cmdutil.ExitDone, false},
		{"--lang=en", "sleep 600 >/dev/null 2>&1 & exit 1", cmdutil.ExitError, false},
		{"--stream", "sleep 600 >/dev/null 2>&1 & " + answers, cmdutil.ExitError, true},
		{"--stream", detached + " & " + answers, cmdutil.ExitError, true},
		{"--stream", `sleep 600 & trap "kill $!" EXIT; ` + answers, cmdutil.ExitDone, false},
	} {
		hark := start(t, nil, "hark", "run", "configmaps", "--kubeconfig", c.kubeconfig,
			"--once", "--max-tries", "1", tc.flag, "--", "sh", "-c", tc.script)
		code := hark.exit()

		said := hark.err.String()
		namesRecipe := strings.Contains(said, setsidRecipe(t)) && strings.Contains(said, `"wait"`)
		if code != tc.code || namesRecipe != tc.namesRecipe {
			t.Errorf("%s: exit %d; want %d, and the recipe: %t\n%s", tc.script, code, tc.code, tc.namesRecipe, said)
		}
	}
}

func TestFinalizer_staysIfTheCleanupLosesItsJobOrItsAnswer(t *testing.T) {
	testenv.NeedsPrograms(t, "sh", "sleep")
	c := newFinalizerCluster(t)
	c.once(finalizerFlag, "", cmdutil.ExitDone, 1)
	c.do(c.Delete(t.Context(), c.node()))

	for script, want := range map[string]string{
		"sleep 600 >/dev/null 2>&1 &":                   "has left a child process",
		`false >"$HARK_RESULT"; true`:                   "it is empty",
		`echo "$(false)" >"$HARK_RESULT"`:               "it is empty",
		"echo '{\"retry\":true}' >\"$HARK_RESULT\"\r\n": "Unix line ends",

		// The variable gets one carriage return, and the name of the file another.
		"file=$HARK_RESULT\r\necho '{\"retry\":true}' >\"$file\"\r\n": "Unix line ends",
	} {
		hark := c.run("nodes", "--once", "--max-tries=1", strings.TrimSpace(finalizerFlag), "--", "sh", "-c", script)
		code := hark.exit()
		if code != cmdutil.ExitError || len(c.node().Finalizers) != 1 || !strings.Contains(hark.err.String(), want) {
			t.Fatalf("%q: exit %d; want 1, the finalizer, and %q\n%s", script, code, want, hark.err)
		}
	}
}

func TestSetsidRecipe_letsAJobOutliveItsRun(t *testing.T) {
	testenv.NeedsPrograms(t, "sh", "sleep", "cat", "setsid")
	for name, job := range map[string]string{
		"a command": `sh "$JOB_DIR/job"`,
		"a list":    `sh "$JOB_DIR/job" && echo finished`,
		"a pipe":    `sh "$JOB_DIR/job" | cat`,

		// If sh is bash, two parentheses in a row begin an arithmetic expression.
		"a subshell": `(sh "$JOB_DIR/job")`,
	} {
		t.Run(name, func(t *testing.T) { checkJobOutlivesItsRun(t, job) })
	}
}

// checkJobOutlivesItsRun starts a job by the recipe. The job must run the script
// $JOB_DIR/job.
func checkJobOutlivesItsRun(t *testing.T, job string) {
	names := []string{"a", "b", "c", "d"}
	c := newCluster(t, harktest.Options{})
	for _, name := range names {
		c.createConfigMap(name, "1")
	}

	// The job prints only after hark has ended. It gives up with the test, whose
	// end removes the directory.
	dir := t.TempDir()
	t.Setenv("JOB_DIR", dir)
	c.do(os.WriteFile(filepath.Join(dir, "job"), []byte(`
		while [ -d "$JOB_DIR" ] && [ ! -e "$JOB_DIR/go" ]; do sleep 0.1; done
		echo working && echo still working >&2 && : >"$JOB_DIR/$HARK_NAME"
	`), 0o600))

	script := strings.Replace(setsidRecipe(t), "JOB", job, 1)
	hark := c.run("configmaps", "--once", "--", "sh", "-c", script)
	if code := hark.exit(); code != cmdutil.ExitDone || strings.Contains(hark.err.String(), "warning") {
		t.Errorf("exit %d; want 0, and no warning\n%s", code, hark.err)
	}

	c.do(os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
	for _, name := range names {
		waitUntil(t, "the job of "+name, func() bool {
			_, err := os.Stat(filepath.Join(dir, name))
			return err == nil
		})
	}
}
