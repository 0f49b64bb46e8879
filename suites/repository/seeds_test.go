package repository

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	// unseededDraw matches the functions of math/rand that use the generator of the process.
	unseededDraw = regexp.MustCompile(
		`\brand\.(N|(Int|Uint|Float|NormFloat|ExpFloat)\d*[Nn]?|Perm|Shuffle)[(\[]`)
	// seedFromClock matches a seed that is the current time.
	seedFromClock = regexp.MustCompile(`(?i)(seed|rand\.New).*time\.Now\(\)\.Unix`)
	// uniqueName matches a random number that only makes a name unique. It does
	// not affect what the test does, so it needs no seed.
	uniqueName = regexp.MustCompile(`Sprintf?\("[^"]*", rand\.\w+\(\)\)`)
)

func TestRandomTests_canRepeatTheirSeeds(t *testing.T) {
	enterRoot(t)
	must(t, walkSources(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}

		content, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(content), "\t\"math/rand") {
			return err
		}

		for n, line := range strings.Split(string(content), "\n") {
			line = uniqueName.ReplaceAllString(line, "")
			if unseededDraw.MatchString(line) || seedFromClock.MatchString(line) {
				t.Errorf("%s:%d draws numbers that nobody can repeat: "+
					"get a seed from internal/testing/randtest", path, n+1)
			}
		}
		return nil
	}))
}
