// Package readme makes the table and the pictures of the READMEs from the published rows of the benchmark. So these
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

// cell names a figure: the peer's or Hark's in a row. The zero cell is not measured.
type cell struct {
	row    string
	isHark bool
}

func peerOf(row string) cell { return cell{row: row} }
func harkOf(row string) cell { return cell{row, true} }

// comparison is one measure. Less is better.
type comparison struct {
	title                             text
	clientGo, controllerRuntime, hark cell
	view                              cell // Hark with a view
}

var (
	heap = comparison{
		title:    text{"Heap for a pod", "每个 Pod 占用的堆内存"},
		clientGo: peerOf("heap"), hark: harkOf("heap"), view: harkOf("view-heap"),
	}
	newObject = comparison{
		title:    text{"Wait of a new object behind 10,000 old ones, p99", "积压一万个旧对象时，新对象的等待（p99）"},
		clientGo: peerOf("order-change-client-go"), controllerRuntime: peerOf("order-change"), hark: harkOf("order-change"),
	}
	listByLabel = comparison{
		title:             text{"CPU to list by label among 20,000 pods", "在两万个 Pod 中按标签 List 的 CPU"},
		controllerRuntime: peerOf("list-label"), hark: harkOf("list-label"),
	}
	listAll = comparison{
		title:    text{"Hark loses: CPU to list all 20,000 whole pods", "Hark 的短板：List 全部两万个完整 Pod 的 CPU"},
		clientGo: peerOf("list"), hark: harkOf("list"), view: harkOf("view-list"),
	}
)

// pictured are the panels of the picture, and tabled the rows of the table.
var (
	pictured = []comparison{heap, newObject, listByLabel, listAll}
	tabled   = []comparison{
		heap,
		{
			title:    text{"CPU for an update, at 1,000 a second", "每次更新的 CPU（每秒 1,000 次）"},
			clientGo: peerOf("update-1000"), hark: harkOf("update-1000"), view: harkOf("view-1000"),
		},
		{
			title:    text{"CPU for an update from a real API server", "每次更新的 CPU（真实的 API server）"},
			clientGo: peerOf("real-update"), hark: harkOf("real-update"), view: harkOf("real-view-update"),
		},
		{
			title:    text{"CPU for an update and a list of its siblings, in a flood", "每次更新并 List 同组 Pod 的 CPU（更新不限速）"},
			clientGo: peerOf("siblings-view"), controllerRuntime: peerOf("siblings-whole"), hark: harkOf("siblings-whole"), view: harkOf("siblings-view"),
		},
		{
			title:    text{"CPU to list all 20,000 pods", "List 全部两万个 Pod 的 CPU"},
			clientGo: peerOf("list"), controllerRuntime: peerOf("manager-list"), hark: harkOf("list"), view: harkOf("view-list"),
		},
		newObject,
		{
			title:    text{"Wait of a change made while the process was down", "停机期间发生的变更，重启后的等待"},
			clientGo: peerOf("order-missed-client-go"), controllerRuntime: peerOf("order-missed"), hark: harkOf("order-missed"),
		},
		{
			title:    text{"Time for a quick namespace beside a slow one", "与慢命名空间并存时，快命名空间的完成时间"},
			clientGo: peerOf("order-namespaces-client-go"), controllerRuntime: peerOf("order-namespaces"), hark: harkOf("order-namespaces"),
		},
		{
			title:    text{"Reconciles in a minute, if each fails and writes its error into the status", "每次调谐都失败并把错误写入 status 时，一分钟调谐几次"},
			clientGo: peerOf("order-loop-client-go"), controllerRuntime: peerOf("order-loop"), hark: harkOf("order-loop"),
		},
	}
	sideNames = []text{{"client-go", "client-go"}, {"controller-runtime", "controller-runtime"}, {"Hark", "Hark"}, {"Hark, a view", "Hark 视图"}}
)

// cells returns one cell for each of sideNames.
func (c comparison) cells() []cell { return []cell{c.clientGo, c.controllerRuntime, c.hark, c.view} }

// page renders figures in one language. err has the first missing row.
type page struct {
	figures  report.Figures
	language int
	err      error
}

func (p *page) figure(c cell) report.Figure {
	row, exists := p.figures[c.row]
	if !exists && p.err == nil {
		p.err = fmt.Errorf("docs/perf.md has no row %s: run make bench", c.row)
	}
	if c.isHark {
		return row.Hark
	}
	return row.Peer
}

// table returns the comparisons in Markdown. Each figure links to the page of its row, and names the row.
func (p *page) table() string {
	var b strings.Builder
	b.WriteString("| " + text{"less is better", "越小越好"}[p.language])
	for _, name := range sideNames {
		b.WriteString(" | " + name[p.language])
	}
	b.WriteString(" |\n|---" + strings.Repeat("|--:", len(sideNames)) + "|\n")
	for _, c := range tabled {
		b.WriteString("| " + c.title[p.language])
		for _, at := range c.cells() {
			if at.row == "" {
				b.WriteString(" |")
				continue
			}
			fmt.Fprintf(&b, " | [%s](docs/perf.md %q)", p.figure(at).Text, at.row)
		}
		b.WriteString(" |\n")
	}
	return b.String()
}

// Files returns the content of the READMEs and their pictures, by their paths in the repository at root.
func Files(root string) (map[string][]byte, error) {
	perf, err := os.ReadFile(filepath.Join(root, "docs", "perf.md"))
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
		if err := errors.Join(err, p.err); err != nil {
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
