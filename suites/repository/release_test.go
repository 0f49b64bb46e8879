//go:build unix

package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/testing/testenv"
)

func TestTag_refusesAnotherVersionThanTheTopOne(t *testing.T) {
	testenv.NeedsPrograms(t, "bash", "git")
	enterRoot(t)
	script := readFile(t, ".ci/tag")

	t.Chdir(t.TempDir())
	must(t, os.Mkdir(".ci", 0o755))
	must(t, os.WriteFile(filepath.Join(".ci", "tag"), []byte(script), 0o644))
	must(t, os.WriteFile("CHANGELOG.md", []byte("# Changelog\n\n## v0.2.0\n\n## v0.1.0\n"), 0o644))

	const commands = `git init -q && git add . &&
		git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm first &&
		bash .ci/tag v0.1.0`
	out, err := exec.CommandContext(t.Context(), "bash", "-c", commands).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "is v0.2.0, not v0.1.0") {
		t.Errorf("error %v; want a refusal that names both versions:\n%s", err, out)
	}
}
