package testenv

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// ownProcessVariable has the name of the test for which InOwnProcess has started this process.
const ownProcessVariable = "HARK_TEST_OWN_PROCESS"

// InOwnProcess repeats the calling test in a new process, and calls test only there. It is
// for what happens once in a process, which an earlier test or -count would otherwise use up.
func InOwnProcess(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if os.Getenv(ownProcessVariable) == t.Name() {
		test(t)
		return
	}

	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run="+pattern)
	child.Env = append(os.Environ(), ownProcessVariable+"="+t.Name())
	output, err := child.CombinedOutput()

	// A pattern that matches no test is no error for the child.
	if err != nil || !strings.Contains(string(output), "--- PASS: "+t.Name()+" ") {
		t.Fatalf("the test has not passed in its own process (%v):\n%s", err, output)
	}
}
