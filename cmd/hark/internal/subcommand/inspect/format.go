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

// alignColumns returns a line for each row, with the columns aligned and two
// spaces apart.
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

// formatDuration formats d as kubectl does, but more precisely below ten
// seconds. A negative d, such as the time until a retry that is overdue, is
// shown as 0s.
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

// describeNext says how long it takes until a key is queued for a retry or a
// scheduled reconcile, or that it waits for the rate limit that all retries
// share. It returns "" if neither is the case.
func describeNext(env *cmdutil.Env, k *dashapi.Key, now time.Time) string {
	switch {
	case k.Limited:
		return env.Say(text.DashRetryLimit)
	case k.Next.IsZero():
		return ""
	}
	return formatDuration(k.Next.Sub(now))
}

// describeWait says how long a queued key is expected to wait for a worker. It
// returns "" if there is no estimate.
func describeWait(env *cmdutil.Env, k *dashapi.Key) string {
	if k.Wait <= 0 {
		return ""
	}
	return env.Say(text.DashAbout, "age", formatSeconds(k.Wait))
}

// describeLoop describes a key that is reconciled again and again. runs is the
// number of reconciles per minute. field is a field that keeps changing, and
// writer is the field manager that changes it. Either may be "" if it is not
// known.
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

// formatStack returns an empty line, the heading, and the lines of a
// goroutine's stack. It replaces tabs by spaces, because printLines would treat
// them as control characters.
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

// translateCode translates a code of package dashapi, such as a state or an
// outcome. It returns an unknown code unchanged, because the inspected program
// may be newer than this command.
func translateCode(env *cmdutil.Env, code string) string {
	if m, ok := text.DashState(code); ok {
		return env.Say(m)
	}
	return code
}

// describeInformerState translates the state of an informer. isStale means that
// its cache may be far behind the server, which the result then mentions even
// if the state is another one, such as "forbidden".
func describeInformerState(env *cmdutil.Env, state string, isStale bool) string {
	if !isStale || state == "stale" {
		return translateCode(env, state)
	}
	return env.Say(text.DashStale, "state", translateCode(env, state))
}

// formatBytes formats a size as the dashboard's web page does: 12 KiB, 14.1 MiB.
// It returns "-" for 0, which is also the size that a program reports if it
// does not show its informers.
func formatBytes(bytes int) string {
	const KiB, MiB = 1 << 10, 1 << 20
	switch {
	case bytes == 0:
		return "-"
	case bytes < MiB:
		return fmt.Sprintf("%d KiB", (bytes+KiB-1)/KiB) // rounded up
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/MiB)
}
