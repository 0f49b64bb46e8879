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

var buildRecipes = flag.Bool("recipes", false, "build modules by the commands in the docs; asks the module proxy")

var indentedBlock = regexp.MustCompile(`(?m)(^    .*\n)+`)

// recipe returns the commands that add this clone to a module.
func recipe(t *testing.T) string {
	t.Helper()
	clone, err := os.Getwd()
	must(t, err)
	return strings.ReplaceAll(indentedBlock.FindString(readFile(t, "docs/start/install.md")), "/path/to/hark", clone)
}

// libraryFiles returns the files of a new program.
func libraryFiles(t *testing.T, main string) map[string]string {
	return map[string]string{"go.mod": "module example.com/pods\n\ngo 1.26.0\n", "main.go": readFile(t, main)}
}

// operatorFiles returns the files of an existing operator, with the first snippet of the page.
func operatorFiles(t *testing.T, page string) map[string]string {
	imports, statement, _ := strings.Cut(goBlock.FindStringSubmatch(readFile(t, page))[1], "\n\n")
	return map[string]string{
		"go.mod": "module example.com/operator\n\ngo 1.26.0\n\nrequire sigs.k8s.io/controller-runtime v0.24.0\n",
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
			cmd := exec.Command("bash", "-exc", recipe(t)+"go build .")
			// The flags of this machine must not repair go.mod, as -mod=mod would.
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=readonly")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
