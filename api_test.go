package hark_test

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// publicPackages returns the directories of this module's public packages.
func publicPackages(t *testing.T) []string {
	t.Helper()
	var dirs []string
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		switch d.Name() {
		case "internal", "testdata", "examples", "lessons", ".git":
			return fs.SkipDir
		}
		if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil && path != "." {
			return fs.SkipDir
		}
		if sources, _ := filepath.Glob(filepath.Join(path, "*.go")); len(sources) > 0 {
			dirs = append(dirs, path)
		}
		return nil
	})
	if err != nil || len(dirs) < 5 {
		t.Fatalf("packages %v, %v", dirs, err)
	}
	return dirs
}

func parsePackage(t *testing.T, dir string) *doc.Package {
	t.Helper()
	sources, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	var files []*ast.File
	set := token.NewFileSet()
	for _, source := range sources {
		if strings.HasSuffix(source, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(set, source, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	p, err := doc.NewFromFiles(set, files, module+"/"+dir)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// countNames counts what go doc lists: functions, types, and declarations of constants and
// variables.
func countNames(p *doc.Package) int {
	n := len(p.Consts) + len(p.Vars) + len(p.Funcs) + len(p.Types)
	for _, t := range p.Types {
		n += len(t.Consts) + len(t.Vars) + len(t.Funcs)
	}
	return n
}

// TestExportedNames_hideInternalTypes checks that users can look up every type with go doc.
func TestExportedNames_hideInternalTypes(t *testing.T) {
	for _, dir := range publicPackages(t) {
		p := parsePackage(t, dir)
		internal := map[string]bool{}
		for _, path := range p.Imports {
			if strings.Contains(path, "/internal/") {
				internal[filepath.Base(path)] = true
			}
		}
		check := func(name string, decl ast.Node) {
			ast.Inspect(decl, func(n ast.Node) bool {
				if selector, ok := n.(*ast.SelectorExpr); ok {
					if from, ok := selector.X.(*ast.Ident); ok && internal[from.Name] && name != "Object" {
						t.Errorf("%s: %s shows %s.%s", dir, name, from.Name, selector.Sel)
					}
				}
				return true
			})
		}
		for _, f := range p.Funcs {
			check(f.Name, f.Decl.Type)
		}
		for _, typ := range p.Types {
			check(typ.Name, typ.Decl)
			for _, f := range append(typ.Funcs, typ.Methods...) {
				check(typ.Name+"."+f.Name, f.Decl.Type)
			}
		}
	}
}
