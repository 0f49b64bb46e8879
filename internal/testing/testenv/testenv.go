// Package testenv finds out what the machine offers to a test. If something is
// missing, it skips the test and says what.
package testenv

import (
	"os/exec"
	"testing"
)

// NeedsPrograms skips the test unless all the programs are in the PATH.
func NeedsPrograms(t testing.TB, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s, which is not in the PATH", program)
		}
	}
}
