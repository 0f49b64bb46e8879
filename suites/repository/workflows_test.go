package repository

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// A tag can be moved to other code, which the release workflow would then run
// with its permission to publish.
func TestWorkflows_pinEachActionByItsHash(t *testing.T) {
	enterRoot(t)
	uses := regexp.MustCompile(`uses: (.*)`)
	pinned := regexp.MustCompile(`^(\./.*|\S+@[0-9a-f]{40} # v\S+)\s*$`)

	workflows, _ := filepath.Glob(".github/workflows/*")
	actions, _ := filepath.Glob(".github/actions/*/*")
	if len(workflows) == 0 || len(actions) == 0 {
		t.Fatal("the workflows or actions have moved")
	}

	for _, path := range append(workflows, actions...) {
		text, err := os.ReadFile(path)
		must(t, err)
		for _, match := range uses.FindAllSubmatch(text, -1) {
			if !pinned.Match(match[1]) {
				t.Errorf("%s uses %s; want a hash, and the version in a comment", path, match[1])
			}
		}
	}
}
