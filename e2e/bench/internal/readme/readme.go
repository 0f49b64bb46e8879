// Package readme makes the table of the READMEs from the published rows of the benchmark. So these
// have no figure that was not measured.
package readme

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/gocampus/hark/e2e/bench/internal/report"
)

// text has the English and the Chinese form.
type text [2]string

// languages has the part of the file names for each form of a text.
var languages = [2]string{"", ".zh"}

// ways are the columns of the table. The name of a row of the benchmark is that of a way and of a measure.
var ways = []struct{ name, title string }{
	{"listers", "client-go → `clientgo`"},
	{"harkctrl", "controller-runtime → `harkctrl`"},
	{"controller", "controller-runtime → `hark.Manager`"},
}

// measures are its lines.
var measures = []struct {
	name  string
	title text
}{
	{"heap", text{"Heap", "堆内存"}},
	{"rss", text{"Peak resident memory at the start", "启动期间的常驻内存峰值"}},
	{"update", text{"CPU per pod update", "处理一次 Pod 更新的 CPU"}},
	{"siblings", text{"The same, if each reconcile lists 40 pods", "同上，且每次调谐 List 40 个 Pod"}},
}

// table returns the figures in Markdown. A row that is not published yet has an empty cell.
func table(figures report.Figures, language int) string {
	var b strings.Builder
	b.WriteString("| |")
	for _, way := range ways {
		fmt.Fprintf(&b, " %s |", way.title)
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", len(ways)))
	for _, measure := range measures {
		fmt.Fprintf(&b, "\n| %s |", measure.title[language])
		for _, way := range ways {
			if row, isPublished := figures[way.name+"-"+measure.name]; isPublished {
				fmt.Fprintf(&b, " %s → %s", row.Peer, row.Hark)
			}
			b.WriteString(" |")
		}
	}
	return b.String() + "\n"
}

// Files returns the content of the READMEs, by their paths in the repository at root.
func Files(root string) (map[string][]byte, error) {
	perf, err := os.ReadFile(filepath.Join(root, "e2e", "bench", "README.md"))
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for language, suffix := range languages {
		name := "README" + suffix + ".md"
		readme, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return nil, err
		}
		files[name], err = report.Replace(readme, table(report.ParseFigures(string(perf)), language))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return files, nil
}

// Write writes the Files.
func Write(root string) error {
	files, err := Files(root)
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, name), content, 0o644))
	}
	return err
}
