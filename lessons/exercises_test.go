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
	if out, err := testExercises(t, nil, "./..."); err == nil || strings.Count(out, "提示") < 6 || strings.Contains(out, "panic") {
		t.Errorf("unsolved: %v; want failures with hints\n%s", err, out)
	}
	solved := map[string]string{
		"03_watch/solution.go":     read(t, "testdata/03_watch.go.txt"),
		"04_workqueue/solution.go": read(t, "testdata/04_workqueue.go.txt"),
		"04_workqueue/main.go": strings.Replace(read(t, "exercises/04_workqueue/main.go"),
			"return nil", `if key == "default/nginx-1" { return os.ErrInvalid }; return nil`, 1),
	}
	if out, err := testExercises(t, solved, "-v", "./..."); err != nil || !strings.Contains(out, "SKIP: TestBuildInformer_onHark") {
		t.Errorf("solved: %v\n%s", err, out)
	}
	solved["03_watch/solution.go"] = strings.NewReplacer(
		"import (", `import ("github.com/gocampus/hark/clientgo/harkinformers"`,
		"return factory", "factory = harkinformers.Wrap(factory); return factory",
	).Replace(solved["03_watch/solution.go"])
	if out, err := testExercises(t, solved, "-v", "./...", "-hark"); err != nil || !strings.Contains(out, "PASS: TestBuildInformer_onHark") {
		t.Errorf("on Hark: %v\n%s", err, out)
	}
	solved["04_workqueue/solution.go"] = strings.Replace(solved["04_workqueue/solution.go"], "range n", "range 1", 1)
	if out, err := testExercises(t, solved, "-run=ProcessAllItems", "./04_workqueue"); err == nil || !strings.Contains(out, "只有 1 个 key") {
		t.Errorf("with one worker: %v; want a failure with a hint\n%s", err, out)
	}
}

// testExercises runs "go test" with other contents for some files. It leaves out vet, which would
// analyze all of client-go.
func testExercises(t *testing.T, contents map[string]string, args ...string) (string, error) {
	write := func(content []byte) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replace := map[string]string{}
	for name, content := range contents {
		replace[name] = write([]byte(content))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("go", append([]string{"test", "-vet=off", "-tags=exercise", "-overlay", write(overlay)}, args...)...)
	cmd.Dir = "exercises"
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestExercises_answerTheCommandsOfTheChapter(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles the exercises")
	}
	for _, c := range []struct{ dir, flags, want string }{
		{"03_watch", "-v", "go test -v -tags exercise\n"},
		{"04_workqueue", "-v -run TestWorkersRetryOnError", `go test -v -tags exercise -run "TestWorkersRetryOnError"`},
	} {
		cmd := exec.Command("go", strings.Fields("test -vet=off "+c.flags)...)
		cmd.Dir = filepath.Join("exercises", c.dir)
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: go test %s: %v; want the hint %s\n%s", c.dir, c.flags, err, c.want, out)
		}
	}
}
