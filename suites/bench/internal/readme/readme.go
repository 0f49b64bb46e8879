// Package readme generates the tables in the project's READMEs and in its manual from
// the results in suites/bench/results.md, so that they show no figure that was not
// measured.
package readme

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/gocampus/hark/suites/bench/internal/report"
)

// templates holds the tables of each document, with an empty line between them.
// A row of the benchmark has two figures: that of the peer, such as client-go,
// and that of Hark. In a template, ${ROW.peer} and ${ROW.hark} stand for one
// figure of the row named ROW, and ${ROW} stands for both. ${machine} stands for
// the line that describes the machine and the number of rounds.
//
// The text of the templates states amounts, such as the number of pods. These
// must be kept equal to what the benchmark uses at the scale rows.Full.
//
//go:embed *.tmpl
var templates embed.FS

// resultsFile is the path of the published results in the repository.
const resultsFile = "suites/bench/results.md"

// machine is the name of the one reference in a template that is not to a row.
const machine = "machine"

// documents has the name of each document's template, by the document's path.
var documents = map[string]string{
	"README.md":                     "readme.tmpl",
	"README.zh.md":                  "readme.zh.tmpl",
	"docs/guide/fleets.md":          "fleets.tmpl",
	"docs/zh/fleets.md":             "fleets.zh.tmpl",
	"docs/reference/performance.md": "performance.tmpl",
}

// expand puts the published results into a template. It shows a dash for a row that
// is not published yet.
func expand(template, results string) string {
	figures := report.ParseFigures(results)
	return os.Expand(template, func(reference string) string {
		name, side, _ := strings.Cut(reference, ".")
		row, isPublished := figures[name]
		switch {
		case name == machine:
			return report.ParseMachine(results)
		case !isPublished:
			return "–"
		case side == "peer":
			return row.Peer
		case side == "hark":
			return row.Hark
		}
		return row.Peer + " → " + row.Hark
	})
}

// Files returns the documents with up-to-date tables, by their paths in the
// repository at root. It writes nothing.
func Files(root string) (map[string][]byte, error) {
	results, err := os.ReadFile(filepath.Join(root, resultsFile))
	if err != nil {
		return nil, err
	}

	files := map[string][]byte{}
	for name, templateName := range documents {
		document, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return nil, err
		}
		template, err := templates.ReadFile(templateName)
		if err != nil {
			return nil, err
		}

		tables := strings.Split(expand(string(template), string(results)), "\n\n")
		files[name], err = replaceTables(document, tables)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return files, nil
}

// replaceTables puts each table between the next pair of the document's markers.
func replaceTables(document []byte, tables []string) ([]byte, error) {
	parts := bytes.SplitAfter(document, []byte(report.End))
	if places := len(parts) - 1; places != len(tables) {
		return nil, fmt.Errorf("the document has markers for %d tables, but its template has %d", places, len(tables))
	}

	for i, table := range tables {
		replaced, err := report.Replace(parts[i], table)
		if err != nil {
			return nil, err
		}
		parts[i] = replaced
	}
	return bytes.Join(parts, nil), nil
}

// Write updates the tables in the documents of the repository at root.
func Write(root string) error {
	files, err := Files(root)
	if err != nil {
		return err
	}

	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, name), content, 0o644))
	}
	return err
}
