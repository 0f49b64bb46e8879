package readme

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gocampus/hark/suites/bench/internal/report"
	"github.com/gocampus/hark/suites/bench/internal/rows"
)

const root = "../../../.."

func TestFiles_areThoseOfThePublishedRows(t *testing.T) {
	files, err := Files(root)
	if err != nil {
		t.Fatal(err)
	}

	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(root, name)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s does not show the rows of %s (%v): "+
				"run `go run ./suites/bench readme .`", name, resultsFile, err)
		}
	}
}

// The cell of an unknown row would stay empty for ever.
func TestTemplates_nameRowsOfTheBenchmark(t *testing.T) {
	titles := rows.Titles()
	for _, file := range documents {
		template, err := templates.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		os.Expand(string(template), func(reference string) string {
			name := strings.TrimSuffix(strings.TrimSuffix(reference, ".peer"), ".hark")
			if titles[name] == "" && name != machine {
				t.Errorf("%s: the benchmark lacks %s", file, name)
			}
			return ""
		})
	}
}

func TestPublishedRows_haveTheTitlesOfTheBenchmark(t *testing.T) {
	perf, err := os.ReadFile(filepath.Join(root, resultsFile))
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(perf), report.Begin)
	table, _, _ = strings.Cut(table, report.End)

	titles := rows.Titles()
	for name := range report.ParseFigures(table) {
		if !strings.Contains(table, "| "+name+" | "+titles[name]+" |") {
			t.Errorf("%s: the row %s does not have the title %q", resultsFile, name, titles[name])
		}
	}
}
