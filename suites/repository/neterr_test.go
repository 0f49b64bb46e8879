package repository

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// unixOnlyComparison matches the checks for a socket error that compile on
// Windows, but are never true there. A fake network may still return such an
// error.
var unixOnlyComparison = regexp.MustCompile(
	`(errors\.Is\(.*|[=!]= |case )syscall\.E(CONN|ADDR|NET|HOST|TIMEDOUT)|\.IsConnection(Refused|Reset)\(`)

func TestSocketErrors_areRecognizedInOnePlace(t *testing.T) {
	enterRoot(t)
	const home = "internal/client/neterr"
	must(t, walkSources(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasPrefix(path, home) {
			return err
		}

		content, err := os.ReadFile(path)
		for n, line := range strings.Split(string(content), "\n") {
			if unixOnlyComparison.MatchString(line) {
				t.Errorf("%s:%d does not recognize this error on Windows: use %s", path, n+1, home)
			}
		}
		return err
	}))
}
