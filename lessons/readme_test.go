package lessons

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	links = regexp.MustCompile(`\]\(([^)#]+)`)
	tests = regexp.MustCompile(`\b(Test[A-Z]\w+)`)
)

func TestREADMEs_nameOnlyExistingFilesAndTests(t *testing.T) {
	text := read(t, "README.md") + read(t, "README.zh.md")
	for _, link := range links.FindAllStringSubmatch(text, -1) {
		if _, err := os.Stat(link[1]); err != nil {
			t.Errorf("link: %v", err)
		}
	}
	files, err := filepath.Glob("*/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	var code strings.Builder
	for _, file := range append(files, "exercises/03_watch/solution_test.go") {
		code.WriteString(read(t, file))
	}
	for _, name := range tests.FindAllStringSubmatch(text, -1) {
		if !strings.Contains(code.String(), "func "+name[1]+"(") {
			t.Errorf("no lesson has the test %s", name[1])
		}
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
