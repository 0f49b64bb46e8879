package inspect

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/dashapi"
)

// This file formats the values and tables that the pages of "hark inspect" are
// made of. In a table, "-" means that there is no value, and "?" that the
// program cannot know it.

// alignColumns aligns the cells of rows, two spaces apart. The last column is
// not padded.
func alignColumns(rows [][]string) []string {
	return text.Columns(rows, "  ")
}

// appendSection appends an empty line and section, unless section is empty.
func appendSection(lines, section []string) []string {
	if len(section) == 0 {
		return lines
	}
	return slices.Concat(lines, []string{""}, section)
}

// formatAge formats the time between two moments, or returns "-" if since is zero.
func formatAge(since, now time.Time) string {
	if since.IsZero() {
		return "-"
	}
	return formatDuration(now.Sub(since))
}

// formatDuration formats d as kubectl does, but more precisely below ten seconds.
func formatDuration(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return duration.HumanDuration(d)
}

// formatSeconds formats a duration of package dashapi, which is in seconds.
func formatSeconds(s float64) string {
	return formatDuration(time.Duration(s * float64(time.Second)))
}

// formatClock formats t as a time of day in the local zone.
func formatClock(t time.Time) string { return t.Local().Format(cmdutil.ClockFormat) }

// ifKnown returns cell if its value is known, and "?" otherwise.
func ifKnown(isKnown bool, cell string) string {
	if !isKnown {
		return "?"
	}
	return cell
}

// describeNext says how long it takes until a key is queued again, or that it
// waits for the rate limit of retries. It returns "" if no run is planned.
func describeNext(env *cmdutil.Env, k *dashapi.Key, now time.Time) string {
	switch {
	case k.Limited:
		return env.Say(text.DashRetryLimit)
	case k.Next.IsZero():
		return ""
	}
	return formatDuration(k.Next.Sub(now))
}

// describeWait says how long a queued key is expected to wait, or returns "".
func describeWait(env *cmdutil.Env, k *dashapi.Key) string {
	if k.Wait <= 0 {
		return ""
	}
	return env.Say(text.DashAbout, "age", formatSeconds(k.Wait))
}

// describeLoop describes a key that runs again and again: its runs per minute
// and, unless they are "", a field that keeps changing and its writer.
func describeLoop(env *cmdutil.Env, runs int, field, writer string) string {
	rate := env.Say(text.LoopRate, "runs", fmt.Sprint(runs))
	if field == "" {
		return rate
	}
	if writer != "" {
		field += " (" + writer + ")"
	}
	return env.Say(text.LoopField, "rate", rate, "field", field)
}

// formatStack returns a stack below a heading.
func formatStack(heading, stack string) []string {
	lines := []string{"", heading}
	for line := range strings.Lines(stack) {
		lines = append(lines, strings.ReplaceAll(strings.TrimSuffix(line, "\n"), "\t", "    "))
	}
	return lines
}

// headerRow returns the translated headings of a table.
func headerRow(env *cmdutil.Env, heads ...text.Message) []string {
	var row []string
	for _, m := range heads {
		row = append(row, env.Say(m))
	}
	return row
}

// translateState translates a code of package dashapi, such as a state or an
// outcome. It returns unknown codes unchanged.
func translateState(env *cmdutil.Env, code string) string {
	if m, ok := text.DashState(code); ok {
		return env.Say(m)
	}
	return code
}

// describeInformerState translates the state of an informer. If the cache is
// stale and the state does not say so, it adds that.
func describeInformerState(env *cmdutil.Env, state string, isStale bool) string {
	if !isStale || state == "stale" {
		return translateState(env, state)
	}
	return env.Say(text.DashStale, "state", translateState(env, state))
}

// formatBytes formats a size as the dashboard's web page does: 12 KiB, 14.1 MiB.
func formatBytes(bytes int) string {
	const KiB, MiB = 1 << 10, 1 << 20
	switch {
	case bytes == 0: // also if the program does not show its informers
		return "-"
	case bytes < MiB:
		return fmt.Sprintf("%d KiB", (bytes+KiB-1)/KiB) // rounded up
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/MiB)
}
