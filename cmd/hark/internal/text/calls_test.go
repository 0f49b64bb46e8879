package text

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// declared returns the placeholders of each Message variable, from the source of this package.
func declared(t *testing.T) map[string][]string {
	t.Helper()
	out := map[string][]string{}
	for _, file := range parseFolder(t, ".") {
		for _, declaration := range file.Decls {
			group, ok := declaration.(*ast.GenDecl)
			if !ok || group.Tok != token.VAR {
				continue
			}
			for _, spec := range group.Specs {
				value := spec.(*ast.ValueSpec)
				for i, expression := range value.Values {
					if call, ok := expression.(*ast.CallExpr); ok && len(call.Args) == 2 {
						english := call.Args[0].(*ast.BasicLit).Value
						out[value.Names[i].Name] = placeholders(english)
					}
				}
			}
		}
	}
	return out
}

// catalogue returns all messages, from the source of this package.
func catalogue(t *testing.T) (all []Message) {
	t.Helper()
	for _, file := range parseFolder(t, ".") {
		ast.Inspect(file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			if f, ok := call.Fun.(*ast.Ident); ok && f.Name == "message" {
				all = append(all, Message{en: literal(t, call.Args[0]), zh: literal(t, call.Args[1])})
			}
			return true
		})
	}

	if len(all) < 50 {
		t.Fatalf("the catalogue has %d messages: it cannot be all", len(all))
	}
	return all
}

func literal(t *testing.T, e ast.Expr) string {
	t.Helper()
	text, err := strconv.Unquote(e.(*ast.BasicLit).Value)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func parseFolder(t *testing.T, root string) []*ast.File {
	t.Helper()
	var files []*ast.File
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() ||
			!strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		files = append(files, file)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// messageName returns X for text.X, and "" for other expressions.
func messageName(expression ast.Expr) string {
	selector, ok := expression.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	if of, ok := selector.X.(*ast.Ident); !ok || of.Name != "text" {
		return ""
	}
	return selector.Sel.Name
}

// given returns the names of the placeholders that a call sets. If a name is not a literal, known
// is false.
func given(args []ast.Expr) (names []string, known bool) {
	for i := 0; i < len(args); i += 2 {
		literal, ok := args[i].(*ast.BasicLit)
		if !ok {
			return nil, false
		}
		name, err := strconv.Unquote(literal.Value)
		if err != nil {
			return nil, false
		}
		names = append(names, "{"+name+"}")
	}
	slices.Sort(names)
	return names, true
}

// The compiler does not check placeholders. A missing or misspelled one would be shown in braces.
func TestMessages_areUsedWithAllTheirPlaceholders(t *testing.T) {
	messages := declared(t)
	used := map[string]bool{}
	calls := 0
	for _, file := range parseFolder(t, "..") {
		ast.Inspect(file, func(node ast.Node) bool {
			if expression, ok := node.(ast.Expr); ok {
				used[messageName(expression)] = true
			}

			call, ok := node.(*ast.CallExpr)
			if !ok || len(call.Args) == 0 {
				return true
			}
			want, isMessage := messages[messageName(call.Args[0])]
			if !isMessage {
				return true
			}

			calls++
			got, known := given(call.Args[1:])
			if known && !slices.Equal(got, want) {
				t.Errorf("a call of text.%s gives %v; the text has %v", messageName(call.Args[0]), got, want)
			}
			return true
		})
	}

	if calls < 30 {
		t.Fatalf("only %d calls were found: the test looks in the wrong place", calls)
	}
	for name := range messages {
		if !used[name] {
			t.Errorf("text.%s is not used", name)
		}
	}
}
