package repository

import (
	"io/fs"
	"os"
	"strings"
	"testing"
)

// enterRoot runs the test in the root of the repository. TestMain must not do
// that: go test would then look for the files that a test has read in the wrong
// folder, and report a cached result after they have changed.
func enterRoot(t *testing.T) { t.Chdir("../..") }

// must fails the test if err is not nil.
func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// walkSources is like fs.WalkDir for a folder of the repository. It leaves out
// what the go command ignores too, because editors and CI systems keep their
// own files and module caches there. Paths have forward slashes.
func walkSources(root string, visit fs.WalkDirFunc) error {
	return fs.WalkDir(os.DirFS("."), root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == root || !isIgnored(d.Name()):
			return visit(path, d, nil)
		case d.IsDir():
			return fs.SkipDir
		}
		return nil
	})
}

func isIgnored(name string) bool {
	switch name {
	case "testdata", "vendor", "node_modules":
		return true
	}
	return strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_")
}
