package main

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/mod/modfile"
)

func TestFolders_areTheModulesOfTheWorkspaceInOrder(t *testing.T) {
	data, err := os.ReadFile("../../../go.work")
	if err != nil {
		t.Fatal(err)
	}
	work, err := modfile.ParseWork("go.work", data, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, use := range work.Use {
		if folder := path.Clean(use.Path); folder != "test" && !slices.Contains(folders, folder) {
			t.Errorf("%s is in go.work, but gets no tag", folder)
		}
	}
	tagged := map[string]bool{}
	for _, folder := range folders {
		file := filepath.Join("../../..", folder, "go.mod")
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		mod, err := modfile.Parse(file, data, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, replaced := range mod.Replace {
			if !tagged[replaced.Old.Path] {
				t.Errorf("%s comes before %s, which it requires", folder, replaced.Old.Path)
			}
		}
		tagged[mod.Module.Mod.Path] = true
	}
}
