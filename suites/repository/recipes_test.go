package repository

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var buildRecipes = flag.Bool("recipes", false,
	"build modules by the commands in the docs; asks the module proxy")

var indentedBlock = regexp.MustCompile(`(?m)(^    .*\n)+`)

// addedException matches a line of a diff that adds an exception to .dockerignore.
var addedException = regexp.MustCompile(`(?m)^\+!(.+)$`)

// recipe returns the commands that add this clone to a module.
func recipe(t *testing.T) string {
	t.Helper()
	clone, err := os.Getwd()
	must(t, err)
	return strings.ReplaceAll(indentedBlock.FindString(readFile(t, "docs/start/install.md")),
		"/path/to/hark", clone)
}

// libraryFiles returns the files of a new program.
func libraryFiles(t *testing.T, main string) map[string]string {
	return map[string]string{"go.mod": "module example.com/pods\n\ngo 1.27.0\n", "main.go": readFile(t, main)}
}

// operatorFiles returns the files of an existing operator, with the first snippet of the page.
func operatorFiles(t *testing.T, page string) map[string]string {
	imports, statement, _ := strings.Cut(goBlock.FindStringSubmatch(readFile(t, page))[1], "\n\n")
	return map[string]string{
		"go.mod": "module example.com/operator\n\ngo 1.27.0\n\n" +
			"require sigs.k8s.io/controller-runtime v0.25.3\n",
		"main.go": `package main

import ctrl "sigs.k8s.io/controller-runtime"
` + imports + `

func main() {
	cfg := ctrl.GetConfigOrDie()
	` + statement + `
	println(mgr, err)
}
`,
	}
}

// TestRecipes_buildAModuleOutsideTheClone runs the commands of the docs as they are written.
// Without -recipes it is skipped: make recipes sets the flag.
func TestRecipes_buildAModuleOutsideTheClone(t *testing.T) {
	enterRoot(t)
	for page, files := range map[string]func(*testing.T, string) map[string]string{
		"examples/pods/main.go":     libraryFiles,
		"docs/start/kubebuilder.md": operatorFiles,
	} {
		t.Run(page, func(t *testing.T) {
			if !*buildRecipes {
				t.Skip("run make recipes")
			}

			dir := t.TempDir()
			for name, text := range files(t, page) {
				must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
			}
			runScript(t, dir, recipe(t)+"go build .")
			checkImageRecipe(t, dir)
		})
	}
}

// checkImageRecipe follows the steps for a container image in the module in dir.
// It needs no Docker: it assembles the build context, and plans a build there
// without the clone, the module cache or the network.
func checkImageRecipe(t *testing.T, dir string) {
	t.Helper()
	_, steps, _ := strings.Cut(readFile(t, "docs/start/install.md"), "## Build a container image")
	runScript(t, dir, indentedBlock.FindString(steps))

	// The strictest .dockerignore admits only the program, and what the page adds.
	image := t.TempDir()
	admitted := []string{"go.mod", "go.sum", "main.go"}
	for _, match := range addedException.FindAllStringSubmatch(steps, -1) {
		admitted = append(admitted, match[1])
	}
	for _, name := range admitted {
		must(t, os.Rename(filepath.Join(dir, name), filepath.Join(image, name)))
	}

	// The clone's path leads nowhere in a container.
	clone, err := os.Getwd()
	must(t, err)
	for _, name := range []string{"go.mod", "vendor/modules.txt"} {
		path := filepath.Join(image, name)
		text := strings.ReplaceAll(readFile(t, path), "=> "+clone, "=> /missing")
		must(t, os.WriteFile(path, []byte(text), 0o600))
	}

	script := "go build -n -mod=vendor . 2>plan || { tail plan; exit 1; }"
	if !strings.Contains(steps, "\n-RUN go mod download\n") {
		script = "go mod download\n" + script
	}
	runScript(t, image, script, "GOPROXY=off", "GOMODCACHE="+t.TempDir())
}

// runScript runs shell commands in dir, with env added to the environment.
func runScript(t *testing.T, dir, script string, env ...string) {
	t.Helper()
	cmd := exec.Command("bash", "-exc", script)
	cmd.Dir = dir

	// The flags of this machine must not repair go.mod, as -mod=mod would.
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=readonly")
	cmd.Env = append(cmd.Env, env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
