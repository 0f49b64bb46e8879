package lessons

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The tests of the exercises must fail with the original solution.go, and pass with a correct one.
// They have a build tag, so that "go test ./..." does not run them.
func TestExercises_failUntilTheyAreSolved(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles the exercises")
	}
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	replace := map[string]string{}
	for _, name := range []string{"03_watch", "04_workqueue"} {
		replace[filepath.Join(here, "exercises", name, "solution.go")] = filepath.Join(here, "testdata", name+".go.txt")
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "overlay.json")
	if err := os.WriteFile(file, overlay, 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) (string, error) {
		cmd := exec.Command("go", append([]string{"test", "-tags", "exercise"}, args...)...)
		cmd.Dir = "exercises"
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := run("./..."); err == nil || strings.Count(out, "提示") < 6 || strings.Contains(out, "panic") {
		t.Errorf("unsolved: %v; want failures with hints\n%s", err, out)
	}
	if out, err := run("-overlay", file, "./..."); err != nil {
		t.Errorf("solved: %v\n%s", err, out)
	}
}
