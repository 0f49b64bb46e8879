package cluster

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// recipes holds the recipes from which the control plane is built. A recipe is
// a small Go module whose go.mod and go.sum pin the sources of one project:
// Kubernetes, etcd or kwok. Its files end in .txt, because the go command
// excludes a directory with a go.mod from the surrounding module, which then
// could not embed it.
//
//go:embed recipe
var recipes embed.FS

// Versions lists the releases from which the control plane is built.
type Versions struct {
	Kubernetes string // k8s.io/kubernetes, such as "v1.38.0"
	Etcd       string // go.etcd.io/etcd/server/v3
	Kwok       string // sigs.k8s.io/kwok
}

// BuiltVersions returns the releases that this package pins.
func BuiltVersions() Versions {
	return Versions{
		Kubernetes: requiredVersion("kubernetes", "k8s.io/kubernetes"),
		Etcd:       requiredVersion("etcd", "go.etcd.io/etcd/server/v3"),
		Kwok:       requiredVersion("kwok", kwokModule),
	}
}

// requiredVersion returns the version of a module in a recipe's go.mod. It
// panics if the recipe does not require the module.
func requiredVersion(recipe, module string) string {
	data := mustRead(recipes, path.Join("recipe", recipe, "go.mod.txt"))
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(strings.TrimPrefix(strings.TrimSpace(line), "require "))
		if len(fields) >= 2 && fields[0] == module {
			return fields[1]
		}
	}
	panic(fmt.Sprintf("cluster: the recipe %s does not require %s", recipe, module))
}

// binary describes one program of the control plane and its build.
type binary struct {
	name    string   // of the executable file
	recipe  string   // the name of its directory in recipes
	pkg     string   // the main package, as an argument of go build
	ldflags []string // further linker flags; see buildArgs
}

// The programs of the control plane. The two slices are in the order of
// building. kube-apiserver, the longest build, comes first, because the other
// two programs of Kubernetes reuse its compiled packages.
var (
	apiserverBinary = kubernetesBinary("kube-apiserver")
	managerBinary   = kubernetesBinary("kube-controller-manager")
	schedulerBinary = kubernetesBinary("kube-scheduler")
	etcdBinary      = binary{name: "etcd", recipe: "etcd", pkg: "."}
	kwokBinary      = binary{name: "kwok", recipe: "kwok", pkg: kwokModule + "/cmd/kwok"}

	serverBinaries = []binary{apiserverBinary, etcdBinary}
	allBinaries    = []binary{apiserverBinary, managerBinary, schedulerBinary, etcdBinary, kwokBinary}
)

const kwokModule = "sigs.k8s.io/kwok"

// kubernetesBinary describes a program of Kubernetes. Its linker flags set the
// version, as the release build does. Without them the program would report
// v0.0.0-master.
func kubernetesBinary(name string) binary {
	const pkg = "k8s.io/component-base/version"
	v := requiredVersion("kubernetes", "k8s.io/kubernetes")
	parts := strings.SplitN(strings.TrimPrefix(v, "v"), ".", 3)
	return binary{
		name: name, recipe: "kubernetes", pkg: "k8s.io/kubernetes/cmd/" + name,
		ldflags: []string{
			"-X", pkg + ".gitVersion=" + v,
			"-X", pkg + ".gitMajor=" + parts[0],
			"-X", pkg + ".gitMinor=" + parts[1],
			"-X", pkg + ".gitTreeState=clean",
		},
	}
}

// buildArgs returns the arguments of the go command that builds b into the file
// out. They include no flag that affects the compiler. So where a recipe
// requires the same version of a module as Hark does, the packages come from
// the same build cache.
func (b binary) buildArgs(out string) []string {
	ldflags := strings.Join(append([]string{"-s", "-w"}, b.ldflags...), " ")
	return []string{"build", "-v", "-buildvcs=false", "-ldflags=" + ldflags, "-o", out, b.pkg}
}

// cacheKey returns the name of the directory for the binaries. The name changes
// with the recipes in files, the build flags and the platform, so that binaries
// are rebuilt after any of these has changed. It does not depend on the version
// of Go.
func cacheKey(files fs.FS, goos, goarch string) string {
	hash := sha256.New()
	for _, name := range recipeFiles(files) {
		data := mustRead(files, name)
		fmt.Fprintf(hash, "%s %d\n", name, len(data))
		hash.Write(data)
	}
	for _, b := range allBinaries {
		fmt.Fprintf(hash, "%s %q\n", b.name, b.buildArgs(b.name))
	}
	v := BuiltVersions()
	return strings.Join([]string{
		"kubernetes-" + v.Kubernetes, "etcd-" + v.Etcd, "kwok-" + v.Kwok,
		goos, goarch, hex.EncodeToString(hash.Sum(nil))[:12],
	}, "_")
}

// localCacheKey is the cacheKey of this machine.
func localCacheKey() string { return cacheKey(recipes, runtime.GOOS, runtime.GOARCH) }

// recipeFiles lists the files of all recipes, sorted.
func recipeFiles(files fs.FS) []string {
	var names []string
	err := fs.WalkDir(files, "recipe", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		panic("cluster: the embedded recipes cannot be listed: " + err.Error())
	}
	slices.Sort(names)
	return names
}

// writeRecipe copies the files of one recipe into dir, and drops their suffix
// .txt, so that the go command finds a module there.
func writeRecipe(recipe, dir string) error {
	for _, name := range recipeFiles(recipes) {
		if path.Base(path.Dir(name)) != recipe {
			continue
		}
		file := filepath.Join(dir, strings.TrimSuffix(path.Base(name), ".txt"))
		if err := os.WriteFile(file, mustRead(recipes, name), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// mustRead reads an embedded file. It panics if the file is missing.
func mustRead(files fs.FS, name string) []byte {
	data, err := fs.ReadFile(files, name)
	if err != nil {
		panic("cluster: " + err.Error())
	}
	return data
}
