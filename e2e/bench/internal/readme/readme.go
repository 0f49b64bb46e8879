// Package readme makes the table and the pictures of the READMEs from the published rows of the benchmark. So these
// have no figure that was not measured.
package readme

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gocampus/hark/e2e/bench/internal/report"
)

// text has the English and the Chinese form.
type text [2]string

// languages has the part of the file names for each form of a text.
var languages = [2]string{"", ".zh"}

// comparison is one line of the table, and one panel of the picture. Less is better.
type comparison struct {
	title text
	// row has the figures of the default peer and of Hark, and tunedRow that of the peer with the setting.
	row, tunedRow string
	// peer names the default peer, and setting what the tuned one has in addition.
	peer    string
	setting text
}

var stripped = text{"no managedFields", "去掉 managedFields"}

var comparisons = []comparison{
	{
		title: text{"Heap of an operator with 4,000 pods", "缓存 4000 个 Pod 的 operator：堆内存"},
		row:   "harkctrl-heap-default", tunedRow: "harkctrl-heap",
		peer: "controller-runtime", setting: stripped,
	},
	{
		title: text{"Its peak resident memory through the start", "同一个 operator：启动期间的常驻内存峰值"},
		row:   "harkctrl-rss-default", tunedRow: "harkctrl-rss",
		peer: "controller-runtime", setting: stripped,
	},
	{
		title: text{"The price: its CPU per pod update", "代价：处理一次 Pod 更新的 CPU"},
		row:   "harkctrl-update-default", tunedRow: "harkctrl-update",
		peer: "controller-runtime", setting: stripped,
	},
	{
		title: text{"Memory per cached pod, with Hark's own API", "使用 Hark 自己的 API 时，每个 Pod 的缓存内存"},
		row:   "heap", tunedRow: "heap-stripped",
		peer: "client-go", setting: stripped,
	},
	{
		title: text{"Time for fast reconciles behind a slow namespace", "另一个命名空间积压时，快速调谐的完成时间"},
		row:   "order-namespaces", tunedRow: "order-namespaces-tuned",
		peer: "controller-runtime", setting: text{"10 times the workers", "十倍的 worker"},
	},
	{
		title: text{"Reconciles a minute, if each fails and writes the status", "每次都失败并写 status 时，一分钟的调谐次数"},
		row:   "order-loop", tunedRow: "order-loop-tuned",
		peer: "controller-runtime", setting: text{"a predicate", "加 predicate"},
	},
}

// page renders figures in one language.
type page struct {
	figures  report.Figures
	language int
}

// measured returns the comparisons whose rows are published. The others appear after the next run of the benchmark.
func (p *page) measured() []comparison {
	return slices.DeleteFunc(slices.Clone(comparisons), func(c comparison) bool {
		_, hasDefault := p.figures[c.row]
		_, hasTuned := p.figures[c.tunedRow]
		return !hasDefault || !hasTuned
	})
}

// table returns the comparisons in Markdown. Each figure links to the page of its row, and names the row.
func (p *page) table() string {
	link := func(figure report.Figure, row string) string {
		return fmt.Sprintf("[%s](docs/reference/performance.md %q)", figure.Text, row)
	}
	var b strings.Builder
	b.WriteString(text{"| less is better | by default | tuned by an expert | Hark |", "| 越小越好 | 默认配置 | 调优之后 | Hark |"}[p.language])
	b.WriteString("\n|---|---|---|--:|\n")
	format := text{"| %s | %s (%s) | %s (%s) | %s |\n", "| %s | %s（%s） | %s（%s） | %s |\n"}[p.language]
	for _, c := range p.measured() {
		fmt.Fprintf(&b, format, c.title[p.language],
			link(p.figures[c.row].Peer, c.row), c.peer,
			link(p.figures[c.tunedRow].Peer, c.tunedRow), c.setting[p.language],
			link(p.figures[c.row].Hark, c.row))
	}
	return b.String()
}

// Files returns the content of the READMEs and their pictures, by their paths in the repository at root.
func Files(root string) (map[string][]byte, error) {
	perf, err := os.ReadFile(filepath.Join(root, "docs", "reference", "performance.md"))
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for language, suffix := range languages {
		p := &page{figures: report.ParseFigures(string(perf)), language: language}
		name := "README" + suffix + ".md"
		readme, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return nil, err
		}
		files[name], err = report.Replace(readme, p.table())
		files["docs/images/bench"+suffix+".svg"] = p.picture(light)
		files["docs/images/bench-dark"+suffix+".svg"] = p.picture(dark)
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
