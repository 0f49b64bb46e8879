package repository

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const troubleshooting = "docs/operate/troubleshooting.md"

func TestTroubleshooting_explainsEachWarningAndErrorOfTheLibrary(t *testing.T) {
	enterRoot(t)
	logged := loggedProblems(t)
	explained := explainedMessages(t, "Warnings and errors of the library")
	for _, message := range slices.Sorted(maps.Keys(logged)) {
		if !slices.Contains(explained, message) {
			t.Errorf("%s: %s lacks the message %q", logged[message], troubleshooting, message)
		}
	}
	for _, message := range explained {
		if _, isLogged := logged[message]; !isLogged {
			t.Errorf("%s has the message %q, which the library does not log", troubleshooting, message)
		}
	}
}

func TestTroubleshooting_quotesOnlyMessagesThatTheToolHas(t *testing.T) {
	enterRoot(t)
	files, err := fs.Glob(os.DirFS("."), "cmd/hark/internal/text/*.go")
	must(t, err)
	var catalogue string
	for _, file := range files {
		catalogue += readFile(t, file)
	}
	for _, message := range explainedMessages(t, "Warnings of hark run") {
		pattern := strings.ReplaceAll(regexp.QuoteMeta(message), "…", `.*\}`) // … ends with a placeholder
		if !regexp.MustCompile(pattern).MatchString(catalogue) {
			t.Errorf("%s has the message %q, which hark does not print", troubleshooting, message)
		}
	}
}

// explainedMessages returns the code in the first line of each list item in a section of the page.
func explainedMessages(t *testing.T, heading string) (messages []string) {
	t.Helper()
	_, section, _ := strings.Cut(readFile(t, troubleshooting), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		if !strings.HasPrefix(line, "- `") {
			continue
		}
		for _, code := range anyCode.FindAllString(line, -1) {
			messages = append(messages, strings.Trim(code, "`"))
		}
	}
	if len(messages) == 0 {
		t.Fatalf("%s has no messages under %q", troubleshooting, heading)
	}
	return messages
}

// notLibrary has the directories of programs and of code for tests.
var notLibrary = []string{"cmd", "controllerruntime/example", "e2e", "examples", "harktest", "internal/testing", "lessons", "suites"}

// parseLibrary returns the files of the library by their directories.
func parseLibrary(t *testing.T, positions *token.FileSet) map[string][]*ast.File {
	t.Helper()
	packages := map[string][]*ast.File{}
	must(t, fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		isHidden := name != "." && strings.HasPrefix(entry.Name(), ".")
		if entry.IsDir() && (isHidden || slices.Contains(notLibrary, name)) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
		packages[path.Dir(name)] = append(packages[path.Dir(name)], file)
		return err
	}))
	return packages
}

// passedOn has, by file, the arguments that only pass on the message of another call.
var passedOn = map[string]string{
	"log.go":                "what",      // of OnProblem
	"internal/logs/logs.go": "r.Message", // from slog to logr
}

// loggedProblems returns the messages that the library logs as warnings or errors, each with a place that logs it.
func loggedProblems(t *testing.T) map[string]token.Position {
	t.Helper()
	positions := token.NewFileSet()
	logged := map[string]token.Position{}
	for _, files := range parseLibrary(t, positions) {
		for _, file := range files {
			for node := range ast.Preorder(file) {
				argument := messageArgument(node)
				if argument == nil {
					continue
				}
				at := positions.Position(argument.Pos())
				messages := stringsOf(argument, files)
				if len(messages) == 0 && passedOn[at.Filename] != types.ExprString(argument) {
					t.Errorf("%s: the message is not constant, so nobody can look it up; put what varies into attributes", at)
				}
				for _, message := range messages {
					logged[message] = at
				}
			}
		}
	}
	return logged
}

// messageArgument returns the message of a call that logs a warning or an error, and nil for other nodes.
func messageArgument(node ast.Node) ast.Expr {
	call, isCall := node.(*ast.CallExpr)
	if !isCall || len(call.Args) == 0 {
		return nil
	}
	for i, argument := range call.Args[:len(call.Args)-1] { // slog's Log and LogAttrs, and the log function of replicas
		if level := types.ExprString(argument); level == "slog.LevelWarn" || level == "slog.LevelError" {
			return call.Args[i+1]
		}
	}
	method, isMethod := call.Fun.(*ast.SelectorExpr)
	if !isMethod || types.ExprString(method) == "http.Error" {
		return nil
	}
	switch method.Sel.Name {
	case "Warn", "OnProblem":
		return call.Args[0]
	case "WarnContext", "ErrorContext":
		return call.Args[1]
	case "Error":
		if first := types.ExprString(call.Args[0]); len(call.Args) > 1 && (first == "nil" || first == "err") { // logr
			return call.Args[1]
		}
		return call.Args[0]
	}
	return nil
}

// stringsOf returns the constant strings that an expression in a package can be.
func stringsOf(expression ast.Expr, files []*ast.File) (all []string) {
	switch e := expression.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			all = append(all, text)
		}
	case *ast.BinaryExpr:
		for _, left := range stringsOf(e.X, files) {
			for _, right := range stringsOf(e.Y, files) {
				all = append(all, left+right)
			}
		}
	case *ast.Ident:
		for _, value := range valuesOf(e, files) {
			all = append(all, stringsOf(value, files)...)
		}
	}
	return all
}

// valuesOf returns what is assigned to a name: by the declarations of the package, and earlier in the function that uses it.
func valuesOf(name *ast.Ident, files []*ast.File) (values []ast.Expr) {
	for _, file := range files {
		for _, declaration := range file.Decls {
			_, isFunction := declaration.(*ast.FuncDecl)
			hasName := declaration.Pos() <= name.Pos() && name.Pos() < declaration.End()
			if isFunction && !hasName {
				continue
			}
			for node := range ast.Preorder(declaration) {
				if isFunction && node.End() > name.Pos() {
					continue
				}
				if value := assignedValue(node, name.Name); value != nil {
					values = append(values, value)
				}
			}
		}
	}
	return values
}

// assignedValue returns the value that a node gives to this name alone, or nil.
func assignedValue(node ast.Node, name string) ast.Expr {
	switch n := node.(type) {
	case *ast.ValueSpec:
		if len(n.Values) == 1 && n.Names[0].Name == name {
			return n.Values[0]
		}
	case *ast.AssignStmt:
		if len(n.Lhs) == 1 && types.ExprString(n.Lhs[0]) == name {
			return n.Rhs[0]
		}
	}
	return nil
}
