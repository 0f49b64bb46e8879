package repository

import (
	"flag"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/printer"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// withoutAPI are the folders that have only programs and tests.
var withoutAPI = []string{"cmd", "controllerruntime/example", "examples", "lessons", "suites"}

// publicPackages returns the directories of the packages that users can import, in all modules.
func publicPackages(t *testing.T) []string {
	t.Helper()
	var dirs []string
	err := walkSources(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}

		if d.Name() == "internal" || slices.Contains(withoutAPI, path) {
			return fs.SkipDir
		}

		if sources, _ := filepath.Glob(filepath.Join(path, "[^._]*.go")); len(sources) > 0 {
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
	sources, err := filepath.Glob(filepath.Join(dir, "[^._]*.go"))
	if err != nil {
		t.Fatal(err)
	}

	var files []*ast.File
	set := token.NewFileSet()
	for _, source := range sources {
		if strings.HasSuffix(source, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(set, source, nil, parser.ParseComments)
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

var update = flag.Bool("update", false, "write contributing/api.txt")

// TestAPI_isListed makes each change of the API a change of contributing/api.txt, which reviewers see.
func TestAPI_isListed(t *testing.T) {
	enterRoot(t)
	if _, err := os.Stat("controllerruntime/go.mod"); err != nil {
		t.Skip("needs a clone")
	}

	var lines []string
	for _, dir := range publicPackages(t) {
		p := parsePackage(t, dir)
		if p.Name == "main" {
			continue
		}
		for _, line := range declarations(p) {
			lines = append(lines, p.Name+": "+line+"\n")
		}
	}
	slices.Sort(lines)
	got := strings.Join(lines, "")

	if *update {
		must(t, os.WriteFile("contributing/api.txt", []byte(got), 0o644))
	}
	want, err := os.ReadFile("contributing/api.txt")
	if diff := cmp.Diff(string(want), got); err != nil || diff != "" {
		t.Errorf("the API has changed. If that is intended: "+
			"go test ./suites/repository -run TestAPI -update\n%s", diff)
	}
}

// declarations returns a line for each exported name, field and method.
func declarations(p *doc.Package) (lines []string) {
	add := func(prefix string, node any) {
		var text strings.Builder
		_ = printer.Fprint(&text, token.NewFileSet(), node)
		lines = append(lines, prefix+strings.Join(strings.Fields(text.String()), " "))
	}

	functions, values := p.Funcs, slices.Concat(p.Consts, p.Vars)
	for _, t := range p.Types {
		functions, values = slices.Concat(functions, t.Funcs, t.Methods),
			slices.Concat(values, t.Consts, t.Vars)

		// A struct or interface is printed without its body, so that each member
		// gets a line of its own.
		spec := *t.Decl.Specs[0].(*ast.TypeSpec)
		var members []*ast.Field
		switch body := spec.Type.(type) {
		case *ast.StructType:
			members, spec.Type = body.Fields.List, ast.NewIdent("struct")
		case *ast.InterfaceType:
			members, spec.Type = body.Methods.List, ast.NewIdent("interface")
		}
		add("type ", &spec)

		for _, m := range members {
			if len(m.Names) == 0 {
				add("type "+t.Name+" embeds ", m.Type)
			}
			for _, name := range m.Names {
				add("type "+t.Name+"."+name.Name+" ", m.Type)
			}
		}
	}

	for _, f := range functions {
		add("", f.Decl)
	}
	for _, v := range values {
		for _, name := range v.Names {
			lines = append(lines, v.Decl.Tok.String()+" "+name)
		}
	}
	return lines
}

// TestExportedNames_hideInternalTypes checks that users can look up every type of
// the API with go doc.
func TestExportedNames_hideInternalTypes(t *testing.T) {
	enterRoot(t)
	for _, dir := range publicPackages(t) {
		sources, err := filepath.Glob(filepath.Join(dir, "[^._]*.go"))
		must(t, err)
		for _, source := range sources {
			if strings.HasSuffix(source, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), source, nil, 0)
			must(t, err)
			for _, name := range exposedInternalNames(file) {
				t.Errorf("%s shows %s", source, name)
			}
		}
	}
}

// exposedInternalNames returns the names of internal packages that occur in the
// exported types and signatures of a file. It removes all else from the file.
func exposedInternalNames(file *ast.File) (names []string) {
	isInternal := map[string]bool{}
	for _, spec := range file.Imports {
		path := strings.Trim(spec.Path.Value, `"`)
		name := filepath.Base(path)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		isInternal[name] = strings.Contains(path, "/internal/")
	}

	ast.FileExports(file)
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			n.Body = nil
			return n.Recv == nil ||
				ast.IsExported(strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*"))
		case *ast.ValueSpec:
			n.Values = nil // a sentinel error may be defined elsewhere
		case *ast.SelectorExpr:
			if isInternal[types.ExprString(n.X)] {
				names = append(names, types.ExprString(n))
			}
		}
		return true
	})
	return names
}
