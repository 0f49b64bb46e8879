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

func TestRun_warnsOnceOfAChildThatKeepsTheOutputOpen(t *testing.T) {
	testenv.NeedsPrograms(t, "sh", "sleep")
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	c.createConfigMap("b", "1")

	for _, tc := range []struct {
		script, lang   string
		code, warnings int
	}{
		{"sleep 600 &", "en", cmdutil.ExitDone, 1},
		{"sleep 600 &", "zh", cmdutil.ExitDone, 1},
		{"sleep 0 & wait", "en", cmdutil.ExitDone, 0},
		{"sleep 600 >/dev/null 2>&1 &", "en", cmdutil.ExitDone, 0},
		{"sleep 600 & exit 1", "en", cmdutil.ExitError, 0},
	} {
		hark := c.run("configmaps", "--once", "--max-tries", "1", "--workers", "2", "--lang", tc.lang,
			"--", "sh", "-c", tc.script)
		code := hark.exit()

		said := hark.err.String()
		namesWait := strings.Contains(said, `"wait"`)
		if code != tc.code || strings.Count(said, setsidRecipe(t)) != tc.warnings || namesWait != (tc.warnings > 0) {
			t.Errorf("%s: exit %d; want %d, and %d warnings\n%s", tc.script, code, tc.code, tc.warnings, said)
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
