package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestLicenceFiles_takesTheDirectoriesAboveThePackageToo(t *testing.T) {
	root := t.TempDir()
	pkg := filepath.Join(root, "a", "b")
	if err := os.MkdirAll(pkg, 0o755); err != nil {
		t.Fatal(err)
	}
	want := []string{filepath.Join(pkg, "LICENSE-zstd"), filepath.Join(root, "LICENCE.md"), filepath.Join(root, "NOTICE")}
	for _, file := range append([]string{filepath.Join(root, "license.go"), filepath.Join(root, "a", "notices.json")}, want...) {
		if err := os.WriteFile(file, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got := licenceFiles(pkg, root); !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}
