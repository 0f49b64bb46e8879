package repository

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/testing/testenv"
)

// outputOf runs a script of the folder .ci.
func outputOf(t *testing.T, script string, args ...string) string {
	t.Helper()
	testenv.NeedsPrograms(t, "bash")
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{".ci/" + script}, args...)...)
	cmd.Stderr = t.Output()
	output, err := cmd.Output()
	must(t, err)
	return string(output)
}

// If a rule of .ci/packages matched nothing any more, its stage would only get faster.
func TestPackages_areSelectedByEachRule(t *testing.T) {
	enterRoot(t)
	for stage, isWanted := range map[string]map[string]bool{
		"race": {
			"./controllerruntime/harkctrl":   true,
			"./internal/encoding/wire":       true,
			"./internal/encoding/flat":       true,
			"./internal/encoding/protobuf":   true,
			"./internal/writes":              true, // only has locks
			"./internal/writes/integration":  true, // only has tests
			"./clientgo":                     true, // only its tests start goroutines
			"./internal/election/lease":      false,
			"./internal/apiserver/service":   false,
			"./cmd/hark/internal/root":       false,
			"./cmd/hark/internal/atomicfile": false,
		},
		"client-go": {
			"./clientgo/harkinformers":      true,
			"./internal/client/renew":       true,
			"./internal/writes/integration": true,
			"./internal/encoding/flat":      true,  // only for undocumented.md
			"./cmd/hark/internal/root":      true,  // likewise
			"./internal/encoding/codec":     false, // only imports the scheme
			"./controllerruntime/harkctrl":  false,
		},
	} {
		selected := strings.Fields(outputOf(t, "packages", stage))
		for folder, want := range isWanted {
			if got := slices.Contains(selected, folder); got != want {
				t.Errorf("the stage %s has %s: %t; want %t", stage, folder, got, want)
			}
		}
	}
}

func TestGroups_runWhatAChangeLeavesOut(t *testing.T) {
	enterRoot(t)
	for _, group := range []string{"release", "nightly"} {
		stages := outputOf(t, "run", "--list", group)
		for _, stage := range []string{"test-all", "race-rest", "client-go-all", "lint-rest"} {
			if !strings.Contains(stages, `"`+stage+`"`) {
				t.Errorf("the group %s lacks the stage %s: %s", group, stage, stages)
			}
		}
	}
}
