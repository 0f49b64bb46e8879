package cluster

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func TestCacheKey_hasVersionsAndPlatform(t *testing.T) {
	got := cacheKey(recipes, "linux", "amd64")
	v := BuiltVersions()
	want := regexp.MustCompile("^kubernetes-" + regexp.QuoteMeta(v.Kubernetes) + "_etcd-" + regexp.QuoteMeta(v.Etcd) +
		"_kwok-" + regexp.QuoteMeta(v.Kwok) + "_linux_amd64_[0-9a-f]{12}$")
	if !want.MatchString(got) {
		t.Errorf("got key %q; want it to match %s", got, want)
	}

	if again := cacheKey(recipes, "linux", "amd64"); again != got {
		t.Errorf("got another key, %q, of the same recipe; want %q", again, got)
	}
}

func TestCacheKey_differsBetweenPlatforms(t *testing.T) {
	keys := map[string]bool{}
	for _, platform := range [][2]string{
		{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "arm64"}, {"darwin", "amd64"},
	} {
		keys[cacheKey(recipes, platform[0], platform[1])] = true
	}
	if len(keys) != 4 {
		t.Errorf("got %d keys of 4 platforms: %v", len(keys), keys)
	}
}

func TestCacheKey_changesWithTheRecipe(t *testing.T) {
	key := cacheKey(recipes, "linux", "amd64")
	for _, name := range recipeFiles(recipes) {
		changed := copyRecipes(t)
		changed[name].Data[len(changed[name].Data)-1] ^= 1
		if cacheKey(changed, "linux", "amd64") == key {
			t.Errorf("%s: a changed byte does not change the key", name)
		}

		renamed := copyRecipes(t)
		renamed[name+".old"] = renamed[name]
		delete(renamed, name)
		if cacheKey(renamed, "linux", "amd64") == key {
			t.Errorf("%s: another name does not change the key", name)
		}
	}
}

func copyRecipes(t *testing.T) fstest.MapFS {
	t.Helper()
	files := fstest.MapFS{}
	for _, name := range recipeFiles(recipes) {
		data, err := fs.ReadFile(recipes, name)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = &fstest.MapFile{Data: slices.Clone(data)}
	}
	return files
}

func TestRecipe_pinsWhatItRequires(t *testing.T) {
	for _, b := range allBinaries {
		sums := string(mustRead(recipes, path.Join("recipe", b.recipe, "go.sum.txt")))
		mod := string(mustRead(recipes, path.Join("recipe", b.recipe, "go.mod.txt")))
		requirement := regexp.MustCompile(`(?m)^(?:require)?\s+(\S+ v\S+)`)
		for _, required := range requirement.FindAllStringSubmatch(mod, -1) {
			module := regexp.QuoteMeta(strings.Fields(required[1])[0])
			replaced := regexp.MustCompile(`(?m)^(?:replace |\t)` + module + ` => (\S+ v\S+)$`)
			pinned := required[1]
			if r := replaced.FindStringSubmatch(mod); r != nil {
				pinned = r[1]
			}

			if !strings.Contains(sums, pinned+"/go.mod h1:") &&
				!strings.Contains(sums, pinned+" h1:") {
				t.Errorf("%s: go.sum does not have %s", b.recipe, pinned)
			}
		}
	}
}

func TestBuiltVersions(t *testing.T) {
	want := Versions{Kubernetes: "v1.38.0", Etcd: "v3.7.5", Kwok: "v0.8.0"}
	if got := BuiltVersions(); got != want {
		t.Errorf("got %+v; want %+v", got, want)
	}
}

func TestBuildArgs_setTheVersionOfKubernetes(t *testing.T) {
	want := []string{
		"build", "-v", "-buildvcs=false",
		"-ldflags=-s -w -X k8s.io/component-base/version.gitVersion=v1.38.0" +
			" -X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=38" +
			" -X k8s.io/component-base/version.gitTreeState=clean",
		"-o", "/out", "k8s.io/kubernetes/cmd/kube-scheduler",
	}
	if diff := cmp.Diff(want, schedulerBinary.buildArgs("/out")); diff != "" {
		t.Errorf("arguments (-want +got):\n%s", diff)
	}
}

func TestWriteRecipe_writesAModule(t *testing.T) {
	for _, b := range allBinaries {
		dir := t.TempDir()
		if err := writeRecipe(b.recipe, dir); err != nil {
			t.Fatal(err)
		}

		for _, name := range []string{"go.mod", "go.sum", "main.go"} {
			got, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			want := mustRead(recipes, path.Join("recipe", b.recipe, name+".txt"))
			if diff := cmp.Diff(string(want), string(got)); diff != "" {
				t.Errorf("%s/%s (-want +got):\n%s", b.recipe, name, diff)
			}
		}
	}
}
