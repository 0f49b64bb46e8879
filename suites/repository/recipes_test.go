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

// recipe returns the commands with which a page adds Hark to a module.
func recipe(t *testing.T, page string) string {
	t.Helper()
	for _, block := range indentedBlock.FindAllString(readFile(t, page), -1) {
		if strings.Contains(block, "/path/to/hark") {
			return block
		}
	}
	t.Fatalf("%s has no commands with /path/to/hark", page)
	return ""
}

// libraryFiles returns the files of a new program: its recipe begins in an empty folder.
func libraryFiles(*testing.T, string) map[string]string { return nil }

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
// Without -recipes it only finds them: make recipes sets the flag.
func TestRecipes_buildAModuleOutsideTheClone(t *testing.T) {
	enterRoot(t)
	clone, err := os.Getwd()
	must(t, err)
	for page, files := range map[string]func(*testing.T, string) map[string]string{
		"README.md":                 libraryFiles,
		"README.zh.md":              libraryFiles,
		"docs/start/kubebuilder.md": operatorFiles,
		"docs/zh/kubebuilder.md":    operatorFiles,
	} {
		t.Run(page, func(t *testing.T) {
			commands := strings.ReplaceAll(recipe(t, page), "/path/to/hark", clone)
			if !*buildRecipes {
				t.Skip("run make recipes")
			}
			dir := t.TempDir()
			for name, text := range files(t, page) {
				must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
			}
			cmd := exec.Command("bash", "-exc", commands+"go build .")
			// The flags of this machine must not repair go.mod, as -mod=mod would.
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=readonly")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
