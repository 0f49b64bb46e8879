package repository

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	namedTest = regexp.MustCompile("`([a-z]+\\.(?:Test|Fuzz)[A-Za-z0-9_]+)`")
	testFunc  = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)[A-Za-z0-9_]+)\(`)
)

// TestEveryGuaranteeNamesTestsThatExist checks docs/guarantees.md.
func TestEveryGuaranteeNamesTestsThatExist(t *testing.T) {
	if rows := namedTests(t, "docs/guarantees.md", "| G"); len(rows) == 0 {
		t.Error("there are no guarantees")
	}
}

func TestREADMEs_showOnlyCodeThatIsCompiled(t *testing.T) {
	read := func(file string) string {
		text, err := os.ReadFile(file)
		must(t, err)
		return strings.ReplaceAll(string(text), "\t", "")
	}
	compiled := read("examples/pods/main.go") + read("example_test.go") + read("observe/standalone/example_test.go")
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read("README.md")+read("README.zh.md"), -1) {
		if !strings.Contains(compiled, block[1]) {
			t.Errorf("no example has:\n%s", block[1])
		}
	}
}

var caseTest = regexp.MustCompile(`\.TestCase0?(\d+)_`)

// TestEveryCaseHasARowAndTests checks docs/cases.md. Each case has a row with all of its tests.
func TestEveryCaseHasARowAndTests(t *testing.T) {
	rows := namedTests(t, "docs/cases.md", "| C")
	if len(rows) == 0 {
		t.Error("there are no cases")
	}
	for number, tests := range rows {
		for _, name := range tests {
			if m := caseTest.FindStringSubmatch(name); m == nil || "C"+m[1] != number {
				t.Errorf("%s names %s", number, name)
			}
		}
	}
	for _, name := range allTests(t) {
		if m := caseTest.FindStringSubmatch(name); m != nil && !slices.Contains(rows["C"+m[1]], name) {
			t.Errorf("C%s does not name %s", m[1], name)
		}
	}
}

// namedTests returns the tests in each row of a table, by the first column. Rows start with prefix.
func namedTests(t *testing.T, file, prefix string) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	all, rows := allTests(t), map[string][]string{}
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, prefix) {
			continue
		}
		row := strings.Fields(line)[1]
		for _, m := range namedTest.FindAllStringSubmatch(line, -1) {
			rows[row] = append(rows[row], m[1])
			if !slices.Contains(all, m[1]) {
				t.Errorf("%s does not exist", m[1])
			}
		}
		if len(rows[row]) == 0 {
			t.Errorf("names no test: %s", line)
		}
	}
	return rows
}

// allTests returns the tests of the module as "directory.TestName".
func allTests(t *testing.T) []string {
	t.Helper()
	var all []string
	err := fs.WalkDir(os.DirFS("."), ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, "_test.go") {
			return err
		}
		text, err := os.ReadFile(file)
		pkg := path.Base(path.Dir(file))
		if pkg == "." {
			pkg = "hark"
		}
		for _, m := range testFunc.FindAllSubmatch(text, -1) {
			all = append(all, pkg+"."+string(m[1]))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
