package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/testing/testenv"
)

// TestModules_moveNoOtherRequirementOfAProgram adds Hark to a program with client-go, and to one with
// controller-runtime. Their k8s.io modules must stay with the same minor release of Kubernetes.
func TestModules_moveNoOtherRequirementOfAProgram(t *testing.T) {
	enterRoot(t)
	if testing.Short() {
		t.Skip("asks the module proxy")
	}

	t.Run("client-go", func(t *testing.T) {
		checkRequirementsStay(t, "k8s.io/client-go v0.37.0", "k8s.io/client-go/kubernetes",
			module, module+"/harktest")
	})
	t.Run("controller-runtime", func(t *testing.T) {
		if _, err := os.Stat("controllerruntime/go.mod"); err != nil {
			t.Skip("needs a clone")
		}
		const base, added = "sigs.k8s.io/controller-runtime", module + "/controllerruntime"
		checkRequirementsStay(t, base+" v0.25.3", base, added+"/harkctrl")
	})
}

// checkRequirementsStay adds packages to a program with one requirement and one import.
func checkRequirementsStay(t *testing.T, required, imported string, added ...string) {
	root, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) {
		cmd := exec.Command("go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=mod")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, out)
		}
	}

	write("go.mod", "module example.com/small\n\ngo 1.27.0\n\nrequire "+required+"\n")
	write("main.go", "package main\n\nimport _ \""+imported+"\"\n\nfunc main() {}\n")
	run("mod", "tidy")
	before := requirements(t, dir)

	for _, pkg := range added {
		write(filepath.Base(pkg)+".go", "package main\n\nimport _ \""+pkg+"\"\n")
	}
	run("mod", "edit", "-replace="+module+"/controllerruntime="+filepath.Join(root, "controllerruntime"))
	run("mod", "edit", "-require=github.com/gocampus/hark@v0.0.0",
		"-replace=github.com/gocampus/hark="+root)
	run("mod", "tidy")
	after := requirements(t, dir)

	// Without this check, the loop below would pass if nothing had been resolved.
	if len(before) < 10 || after["github.com/gocampus/hark"] == "" {
		t.Fatalf("before %v, after %v", before, after)
	}
	for path, version := range before {
		if strings.HasPrefix(path, "k8s.io/") && releaseOf(path, after[path]) != releaseOf(path, version) {
			t.Errorf("%s moved from %s to %q", path, version, after[path])
		}
	}
}

// releaseOf returns the part of a version that ties a k8s.io module to a minor release of Kubernetes.
func releaseOf(path, version string) string {
	// kube-openapi has no tags, and its later commits need a structured-merge-diff that client-go may lack.
	if path == "k8s.io/kube-openapi" {
		return version
	}
	minor, _, _ := strings.CutLast(version, ".")
	return minor
}

// requirements returns the versions of a go.mod by module.
func requirements(t *testing.T, dir string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}

	versions := map[string]string{}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(strings.TrimPrefix(line, "require "))
		if len(fields) >= 2 && strings.HasPrefix(fields[1], "v") {
			versions[fields[0]] = fields[1]
		}
	}
	return versions
}

// goList returns the lines that go list prints for the workspace.
func goList(t *testing.T, args ...string) []string {
	t.Helper()
	if _, err := os.Stat("cmd/hark/go.mod"); err != nil || os.Getenv("GOWORK") == "off" {
		t.Skip("needs the workspace")
	}
	testenv.NeedsPrograms(t, "go")

	cmd := exec.Command("go", append([]string{"list"}, args...)...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("go list %v: %q, %v", args, out, err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

func TestModules_keepKubeAPIServerOutOfTheLibraryAndTheTool(t *testing.T) {
	enterRoot(t)
	for _, pkg := range goList(t, "-deps", "-test", "-tags=exercise", "./...", "./cmd/hark/...") {
		for _, heavy := range []string{
			"k8s.io/apiserver/", "k8s.io/apiextensions-apiserver/", "k8s.io/kubernetes/",
		} {
			if strings.HasPrefix(pkg, heavy) {
				t.Fatalf("%s is compiled", pkg)
			}
		}
	}
}

// A new user's first command builds the tool. These packages would make that
// much slower, because they bring code for every API group.
func TestModules_keepTheWholeClientsetOutOfTheTool(t *testing.T) {
	enterRoot(t)
	heavy := regexp.MustCompile(`^k8s\.io/client-go/(kubernetes$|informers|listers)`)
	for _, pkg := range goList(t, "-deps", "./cmd/hark") {
		if heavy.MatchString(pkg) {
			t.Fatalf("%s is compiled", pkg)
		}
	}
}

// Users can upgrade one module alone. That may break a package that imports
// internal packages of another module, so docs/reference/compatibility.md names
// each such package.
func TestModules_nameThePackagesThatUseInternalsOfAnother(t *testing.T) {
	enterRoot(t)
	page, err := os.ReadFile("docs/reference/compatibility.md")
	must(t, err)
	_, warning, _ := strings.Cut(string(page), "at the same version")
	warning, _, _ = strings.Cut(warning, "\n\n")

	for dir, imports := range importsByPackage(t, "controllerruntime") {
		usesInternals := slices.ContainsFunc(imports, func(imported string) bool {
			return strings.HasPrefix(imported, module+"/internal/")
		})
		if usesInternals && !strings.Contains(warning, filepath.Base(dir)) {
			t.Errorf("%s imports internal packages of the library", dir)
		}
	}
}
