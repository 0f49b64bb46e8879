// Command licenses prints the licences of all modules that are compiled into a
// program.
//
//	go run ./tools/licenses ./cmd/hark > LICENSES.txt
//
// It fails if a module has no licence file.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: licenses PACKAGE")
		os.Exit(2)
	}
	if err := write(os.Stdout, os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "licenses:", err)
		os.Exit(1)
	}
}

// dependency is a package in the output of go list -deps -json.
type dependency struct {
	Dir    string
	Module *struct {
		Path, Version, Dir string
		Main               bool
	}
}

// write writes the licences for a program.
func write(w io.Writer, program string) error {
	packages, err := dependencies(program)
	if err != nil {
		return err
	}
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return err
	}
	if err := writeFile(w, "Go", filepath.Join(strings.TrimSpace(string(goroot)), "LICENSE")); err != nil {
		return err
	}
	written := map[string]bool{}
	for _, p := range packages {
		found := false
		for _, file := range licenceFiles(p.Dir, p.Module.Dir) {
			found = true
			if written[file] {
				continue
			}
			written[file] = true
			if err := writeFile(w, p.Module.Path+" "+p.Module.Version, file); err != nil {
				return err
			}
		}
		if !found {
			return fmt.Errorf("%s has no licence file", p.Module.Path)
		}
	}
	return nil
}

// dependencies returns the packages of other modules in a program, by module.
func dependencies(program string) ([]dependency, error) {
	out, err := exec.Command("go", "list", "-deps", "-json=Dir,Module", program).Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		return nil, fmt.Errorf("go list: %s", exit.Stderr)
	}
	if err != nil {
		return nil, err
	}
	var all []dependency
	for decoder := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p dependency
		err := decoder.Decode(&p)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if p.Module != nil && !p.Module.Main {
			all = append(all, p)
		}
	}
	slices.SortStableFunc(all, func(a, b dependency) int { return strings.Compare(a.Module.Path, b.Module.Path) })
	return all, nil
}

var licenceName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([.-].*)?$`)

// licenceFiles returns the licence files for a package, from its directory up to
// the module's root.
func licenceFiles(dir, root string) []string {
	var files []string
	for {
		entries, _ := os.ReadDir(dir)
		for _, entry := range entries {
			if entry.Type().IsRegular() && licenceName.MatchString(entry.Name()) && filepath.Ext(entry.Name()) != ".go" {
				files = append(files, filepath.Join(dir, entry.Name()))
			}
		}
		if dir == root || len(dir) <= len(root) {
			return files
		}
		dir = filepath.Dir(dir)
	}
}

// writeFile writes a file under a title.
func writeFile(w io.Writer, title, file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "%s\n%s\n%s\n\n%s\n\n", strings.Repeat("=", 80), title+", "+filepath.Base(file), strings.Repeat("=", 80), strings.TrimSpace(string(text)))
	return err
}
