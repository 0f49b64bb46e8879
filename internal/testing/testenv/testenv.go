// Package testenv makes tests independent of the machine that runs them. It
// hides the user's settings, and skips a test that needs something which the
// machine lacks.
package testenv

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// versionArgs has the arguments with which a program prints its version, for the
// programs that are often only a stub. For example, Windows has a python3 that
// offers to install Python, and a version manager's shim needs the user's home
// folder, which tests replace.
var versionArgs = map[string][]string{
	"jq":      {"--version"},
	"kubectl": {"version", "--client"},
	"python3": {"--version"},
}

// NeedsPrograms skips the test unless all the programs are installed.
func NeedsPrograms(t testing.TB, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s, which is not in the PATH", program)
		}

		if args, mayBeStub := versionArgs[program]; mayBeStub {
			cmd := exec.CommandContext(t.Context(), program, args...)
			cmd.Env = append(os.Environ(), "HOME="+t.TempDir())
			if output, err := cmd.CombinedOutput(); err != nil {
				t.Skipf("needs %s, which does not run with an empty home folder: %v\n%s", program, err, output)
			}
		}
	}
}

// settingPrefixes are the beginnings of the variables that configure Hark,
// Kubernetes' clients, OpenTelemetry and the locale. Kubernetes sets some of
// them in each pod, such as HARK_PORT if there is a Service named hark.
var settingPrefixes = []string{"HARK_", "KUBE", "POD_", "OTEL_", "TRACEPARENT", "LANG", "LC_"}

// testPrefixes are the beginnings of the variables that are meant for the tests.
var testPrefixes = []string{"HARK_SEED", "HARK_TEST_", "KUBEBUILDER_"}

// UnsetSettings removes the user's settings from the environment. Call it from
// TestMain.
func UnsetSettings() {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		beginsWith := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if slices.ContainsFunc(settingPrefixes, beginsWith) && !slices.ContainsFunc(testPrefixes, beginsWith) {
			os.Unsetenv(name)
		}
	}
}
