package contract

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// DetectorPanics runs a scenario with client-go's mutation detector, and reports
// whether that has panicked. It repeats the test in a child process, because
// client-go reads the variable at the start, and nobody can recover its panic.
func DetectorPanics(t *testing.T, scenario func()) bool {
	if os.Getenv("HARK_TEST_DETECTOR_CHILD") != "" {
		scenario()
		t.SkipNow() // the parent judges the result
	}

	thisTest := "^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	child := exec.Command(os.Args[0], "-test.run="+thisTest)
	child.Env = append(os.Environ(),
		"HARK_TEST_DETECTOR_CHILD=true", "KUBE_CACHE_MUTATION_DETECTOR=true")
	output, err := child.CombinedOutput()

	hasPanicked := strings.Contains(string(output), "panic: cache *v1.ConfigMap modified")
	if err != nil && !hasPanicked {
		t.Fatalf("%v:\n%s", err, output)
	}
	return hasPanicked
}
