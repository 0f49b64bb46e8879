package hark_test

import (
	"go/build"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/gocampus/hark"

// layers is the order of the packages. Each may import packages of earlier lines only.
var layers = [][]string{
	{"key", "internal/bounded", "internal/renew", "internal/sleep"},
	{"internal/wire"},
	{"watch"},
	{"internal/delta", "internal/store", "workqueue", "internal/reflector", "internal/lease"},
	{"informer", "worker"},
	{"kube"},
	{"internal/informers", "observe"},
	{"internal/controller"},
	{""},
	{"harktest"},
	{"cmd", "lessons"},
}

// stages are the packages that import neither Kubernetes libraries nor HTTP.
var stages = []string{"key", "internal/wire", "watch", "internal/delta", "internal/store", "internal/reflector", "informer", "workqueue", "worker", "internal/lease"}

// forbidden are the prefixes of packages that stages must not import.
var forbidden = []string{"k8s.io/", "sigs.k8s.io/", "net/http", "net", "log", "log/slog", "os", "github.com/spf13/", module + "/kube", module + "/harktest", module + "/cmd"}

func TestStagesImportOnlyDownwardsAndNothingOfKubernetes(t *testing.T) {
	for _, stage := range stages {
		for _, imported := range imports(t, stage) {
			for _, bad := range forbidden {
				if imported == bad || strings.HasSuffix(bad, "/") && strings.HasPrefix(imported, bad) {
					t.Errorf("%s imports %s", stage, imported)
				}
			}
			if own, ok := strings.CutPrefix(imported, module+"/"); ok && level(own) >= level(stage) {
				t.Errorf("%s imports %s, which is not below it", stage, own)
			}
		}
	}
}

func TestInformerAndWorkerDoNotImportEachOther(t *testing.T) {
	for a, others := range map[string][]string{
		"informer":  {"worker", "workqueue"},
		"worker":    {"informer", "internal/reflector", "internal/store", "internal/delta", "internal/wire", "watch"},
		"workqueue": {"informer", "internal/reflector", "internal/store", "internal/delta", "internal/wire", "watch", "worker"},
	} {
		for _, other := range others {
			if slices.Contains(imports(t, a), module+"/"+other) {
				t.Errorf("%s imports %s", a, other)
			}
		}
	}
}

// TestTheLibraryDoesNotPayForTheTool checks that the library imports no package for the command line.
func TestTheLibraryDoesNotPayForTheTool(t *testing.T) {
	seen := map[string]bool{}
	var visit func(string)
	visit = func(dir string) {
		if seen[dir] {
			return
		}
		seen[dir] = true
		for _, imported := range imports(t, dir) {
			if strings.HasPrefix(imported, "github.com/spf13/cobra") || strings.HasPrefix(imported, "k8s.io/cli-runtime") ||
				strings.HasPrefix(imported, "github.com/klauspost/") || strings.Contains(imported, "/cel-go/") {
				t.Errorf("%s imports %s", dir, imported)
			}
			if own, ok := strings.CutPrefix(imported, module+"/"); ok {
				visit(own)
			}
		}
	}
	visit("kube")
	visit("worker")
	visit("workqueue")
	visit(".")
	if len(seen) < 8 {
		t.Fatalf("saw only %v", seen)
	}
}

func level(dir string) int {
	for i, layer := range layers {
		for _, p := range layer {
			if dir == p || p != "" && strings.HasPrefix(dir, p+"/") {
				return i
			}
		}
	}
	return len(layers)
}

// imports returns the imports of dir and of the directories below it, without tests. For the root and observe it
// returns only their own.
func imports(t *testing.T, dir string) []string {
	t.Helper()
	var out []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if (dir == "." || dir == "observe") && path != dir || d.Name() == "testdata" {
			return fs.SkipDir
		}
		p, err := build.ImportDir(path, 0)
		if _, none := err.(*build.NoGoError); none {
			return nil
		}
		if err != nil {
			return err
		}
		out = append(out, p.Imports...)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}
