// Package readme makes the tables of the READMEs from the published rows of the benchmark. So these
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

// heading is that of a column or a line.
type heading struct {
	name  string
	title text
}

// table has a column for each way, and a line for each measure. A cell shows the
// row of the benchmark whose name is that of the way and of the measure.
type table struct {
	title          text
	ways, measures []heading
}

func untranslated(s string) text { return text{s, s} }

var tables = []table{
	{
		title: text{"A controller of pods", "一个 Pod 控制器"},
		ways: []heading{
			{"listers", untranslated("client-go → `clientgo`")},
			{"harkctrl", untranslated("controller-runtime → `harkctrl`")},
			{"controller", untranslated("controller-runtime → `hark.Manager`")},
		},
		measures: []heading{
			{"heap", text{"Heap after the start", "启动后的堆内存"}},
			{"heap-updated", text{"Heap after every pod has changed", "所有 Pod 更新一遍后的堆内存"}},
			{"rss", text{"Peak resident memory at the start", "启动期间的常驻内存峰值"}},
			{"update", text{"CPU per pod update", "处理一次 Pod 更新的 CPU"}},
			{"siblings", text{"The same, if each reconcile lists 40 pods", "同上，且每次调谐 List 40 个 Pod"}},
		},
	},
	{
		title: text{
			"Kubernetes' Deployment, ReplicaSet and EndpointSlice controllers",
			"Kubernetes 的 Deployment、ReplicaSet 和 EndpointSlice 控制器",
		},
		ways: []heading{
			{"kube", text{"client-go → `clientgo`, unchanged", "client-go → `clientgo`，控制器不改"}},
			{"kube-list", text{"The same, with `clientgo.List`", "同左，并改用 `clientgo.List`"}},
		},
		measures: []heading{
			{"heap", text{"Heap during rollouts", "发布期间的堆内存"}},
			{"rss", text{"Peak resident memory", "常驻内存峰值"}},
			{"rollout", text{"CPU per rollout, with one every second", "每次发布的 CPU（每秒一次）"}},
			{"conflicts", text{"Writes that fail with a conflict", "因冲突而失败的写入次数"}},
		},
	},
}

// markdown returns the table. A row that is not published yet has an empty cell.
func (t table) markdown(figures report.Figures, language int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s |", t.title[language])
	for _, way := range t.ways {
		fmt.Fprintf(&b, " %s |", way.title[language])
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", len(t.ways)))

	for _, measure := range t.measures {
		fmt.Fprintf(&b, "\n| %s |", measure.title[language])
		for _, way := range t.ways {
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
	figures := report.ParseFigures(string(perf))

	files := map[string][]byte{}
	for language, suffix := range languages {
		name := "README" + suffix + ".md"
		readme, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return nil, err
		}

		var parts []string
		for _, t := range tables {
			parts = append(parts, t.markdown(figures, language))
		}
		files[name], err = report.Replace(readme, strings.Join(parts, "\n"))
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
