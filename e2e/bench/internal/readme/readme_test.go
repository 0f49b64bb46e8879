package readme

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestFiles_areThoseOfThePublishedRows(t *testing.T) {
	const root = "../../../.."
	files, err := Files(root)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(root, name)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s does not show the rows of docs/perf.md (%v): run make bench-readme", name, err)
		}
	}
}
