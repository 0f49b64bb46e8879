package inspect

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/dashapi"
)

// formatLoad says who causes the load. An empty line follows each table.
func formatLoad(env *cmdutil.Env, load *dashapi.Load, controllers []dashapi.Controller) []string {
	if len(load.Namespaces) == 0 {
		return nil
	}

	isLengthOnly := func(c dashapi.Controller) bool { return c.LengthOnly }
	knowsWorkers := len(controllers) > 0
	knowsQueues := knowsWorkers && !slices.ContainsFunc(controllers, isLengthOnly)

	rows := [][]string{headerRow(env,
		text.HeadNamespace, text.HeadQueued, text.HeadWorkerTime, text.HeadCached)}
	addNamespace := func(name string, n dashapi.NamespaceLoad) {
		rows = append(rows, []string{
			name, ifKnown(knowsQueues, fmt.Sprint(n.Waiting)),
			ifKnown(knowsWorkers, formatSeconds(n.WorkerTime)), formatBytes(n.Bytes),
		})
	}
	for _, n := range load.Namespaces {
		addNamespace(cmp.Or(n.Name, env.Say(text.DashNoNamespace)), n)
	}
	if load.Others != (dashapi.NamespaceLoad{}) {
		addNamespace(env.Say(text.DashOthers), load.Others)
	}

	lines := append([]string{env.Say(text.DashLoad)}, alignColumns(rows)...)
	lines = append(lines, "")
	if len(load.Writers) == 0 {
		return lines
	}

	rows = [][]string{headerRow(env, text.HeadWriter, text.HeadChanges)}
	for _, w := range load.Writers {
		rows = append(rows, []string{
			cmp.Or(cmdutil.OneLine(w.Name), env.Say(text.DashNoWriter)),
			fmt.Sprint(w.Changes),
		})
	}
	if load.OtherChanges > 0 {
		rows = append(rows, []string{env.Say(text.DashOthers), fmt.Sprint(load.OtherChanges)})
	}
	lines = append(lines, alignColumns(rows)...)
	if load.Sampled {
		lines = append(lines, env.Say(text.DashSampled))
	}
	return append(lines, "")
}

// formatBytes writes a size as the page does: 12 KiB, 14.1 MiB.
func formatBytes(bytes int) string {
	switch {
	case bytes == 0: // also if the program does not show its informers
		return "-"
	case bytes < 1<<20:
		return fmt.Sprintf("%d KiB", (bytes+1023)>>10)
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}
