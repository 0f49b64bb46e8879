package repository

import "testing"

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
