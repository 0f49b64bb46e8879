// Package readme generates the tables in the project's READMEs from the results
// in e2e/bench/README.md, so that they show no figure that was not measured.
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

// fileSuffixes has what follows "README" in the file name for each language, in
// the order of a text.
var fileSuffixes = [2]string{"", ".zh"}

// heading labels a column or a line. The reader sees its title, and its name is
// one half of the name of a row of the benchmark.
type heading struct {
	name  string
	title text
}

// table has a column for each way to use Hark, and a line for each measure. A
// cell shows the row of the benchmark that is named after both: the way
// "listers" and the measure "heap" select the row "listers-heap".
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

// markdown returns the table in a language, which is an index into a text. A
// cell is empty if its row of the benchmark is not published yet.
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

// Files returns the READMEs with up-to-date tables, by their paths in the
// repository at root. It writes nothing.
func Files(root string) (map[string][]byte, error) {
	results, err := os.ReadFile(filepath.Join(root, "e2e", "bench", "README.md"))
	if err != nil {
		return nil, err
	}
	figures := report.ParseFigures(string(results))

	files := map[string][]byte{}
	for language, suffix := range fileSuffixes {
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

// Write updates the tables in the READMEs of the repository at root.
func Write(root string) error {
	files, err := Files(root)
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, name), content, 0o644))
	}
	return err
}
