// Package testenv makes tests independent of the machine that runs them. It
// hides the user's settings, and skips a test that needs something which the
// machine lacks.
package testenv

import (
	"os"
	"os/exec"
	"strings"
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

// settingPrefixes are the beginnings of the variables that configure Hark,
// Kubernetes' clients, OpenTelemetry and the locale. Kubernetes sets some of
// them in each pod, such as HARK_PORT if there is a Service named hark.
var settingPrefixes = []string{"HARK_", "KUBE", "POD_", "OTEL_", "TRACEPARENT", "LANG", "LC_"}

// UnsetSettings removes the user's settings from the environment, except for
// HARK_SEED, which is meant for the tests. Call it from TestMain.
func UnsetSettings() {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		for _, prefix := range settingPrefixes {
			if strings.HasPrefix(name, prefix) && name != "HARK_SEED" {
				os.Unsetenv(name)
			}
		}
	}
}
