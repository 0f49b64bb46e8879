package inspect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/dashapi"
)

// alignColumns aligns the cells of rows, two blanks apart. The last one is not padded.
func alignColumns(rows [][]string) []string {
	return text.Columns(rows, "  ")
}

// formatAge writes the time between two moments as kubectl does, and "-" if there is none.
func formatAge(since, now time.Time) string {
	if since.IsZero() {
		return "-"
	}
	return formatDuration(now.Sub(since))
}

func formatDuration(d time.Duration) string {
	switch d = max(d, 0); {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return duration.HumanDuration(d)
}

func formatSeconds(s float64) string { return formatDuration(time.Duration(s * float64(time.Second))) }

// formatOverview writes a dashboard's state.
func formatOverview(env *cmdutil.Env, st *dashapi.Status, failing []dashapi.Key) []string {
	head := []string{st.Program, env.Say(text.DashUp, "age", formatAge(st.Started, st.Time))}
	if st.Server != "" {
		head = append(head, env.Say(text.DashServer, "version", st.Server))
	}
	lines := []string{strings.Join(append(head, st.Time.Local().Format(cmdutil.ClockFormat)), "  "), ""}
	lines = append(append(lines, formatProblems(env, st)...), "")

	rows := [][]string{headerRow(env, text.HeadController, text.HeadState, text.HeadQueued, text.HeadOldest, text.HeadRunning, text.HeadRetrying,
		text.HeadParked, text.HeadScheduled, text.HeadRuns, text.HeadHandled)}
	for _, c := range st.Controllers {
		rows = append(rows, []string{
			c.Name, translateState(env, c.State), fmt.Sprint(c.Keys.Queued), formatAge(c.OldestQueued, st.Time), fmt.Sprintf("%d/%d", c.Keys.Running, c.Workers),
			fmt.Sprint(c.Keys.Retrying), fmt.Sprint(c.Keys.Parked), fmt.Sprint(c.Keys.Scheduled), fmt.Sprintf("%.1f", c.PerSecond.Runs), formatAge(c.LastHandled, st.Time),
		})
	}
	if len(st.Controllers) > 0 {
		lines = append(append(lines, alignColumns(rows)...), "")
	}

	rows = [][]string{headerRow(env, text.HeadInformer, text.HeadState, text.HeadSince, text.HeadObjects, text.HeadEvents, text.HeadLast)}
	for _, i := range st.Informers {
		rows = append(rows, []string{
			i.ID, translateState(env, i.State), formatAge(i.Since, st.Time), fmt.Sprint(i.Objects), fmt.Sprintf("%.1f", i.EventsPerSecond), formatAge(i.LastEvent, st.Time),
		})
	}
	lines = append(lines, alignColumns(rows)...)
	if len(failing) == 0 {
		return lines
	}
	rows = [][]string{headerRow(env, text.HeadKey, text.HeadState, text.HeadSince, text.HeadTries, text.HeadNext, text.HeadError)}
	for _, k := range failing {
		next := "-"
		if !k.Next.IsZero() {
			next = formatDuration(k.Next.Sub(st.Time))
		}
		rows = append(rows, []string{k.ID, translateState(env, k.State), formatAge(k.Since, st.Time), fmt.Sprint(k.Tries), next, cmdutil.OneLine(k.Error)})
	}
	return append(append(lines, ""), alignColumns(rows)...)
}

// formatProblems says what needs attention, and which other processes work.
func formatProblems(env *cmdutil.Env, st *dashapi.Status) []string {
	var rows [][]string
	for _, a := range st.Attention {
		reason := cmdutil.OneLine(a.Error)
		if a.Different > 1 {
			reason = env.Say(text.DashDifferent, "count", fmt.Sprint(a.Different), "error", reason)
		}
		rows = append(rows, []string{"! " + describeProblem(env, &a), formatAge(a.Since, st.Time), reason})
	}
	var others []string
	calm := text.DashStandsBy
	for _, c := range st.Controllers {
		if others = append(others, c.Others...); c.State != "standby" {
			calm = text.DashWellHere
		}
	}
	if len(others) == 0 {
		calm = text.DashAllWell
	}
	lines := alignColumns(rows)
	if len(lines) == 0 {
		lines = append(lines, env.Say(calm))
	}
	if len(others) > 0 {
		slices.Sort(others)
		lines = append(lines, env.Say(text.DashOthersWork, "others", strings.Join(slices.Compact(others), ", ")))
	}
	return lines
}

func headerRow(env *cmdutil.Env, heads ...text.Message) []string {
	var row []string
	for _, m := range heads {
		row = append(row, env.Say(m))
	}
	return row
}

// translateState translates a code. It returns unknown codes unchanged.
func translateState(env *cmdutil.Env, code string) string {
	if m, ok := text.DashState(code); ok {
		return env.Say(m)
	}
	return code
}

// problems are the codes of problems that need a user's attention. Other codes are
// states of informers.
var problems = map[string]text.Message{
	"parked": text.AttentionParked, "retrying": text.AttentionRetrying, "panic": text.AttentionPanic,
	"behind": text.AttentionBehind, "overrun": text.AttentionOverrun, "loop": text.AttentionLoop, "no-worker": text.AttentionNoWorker,
}

// problemsOfOne are the texts for a problem of a single key.
var problemsOfOne = map[string]text.Message{"parked": text.OneParked, "retrying": text.OneRetrying, "panic": text.OnePanic}

// describeProblem describes a problem.
func describeProblem(env *cmdutil.Env, a *dashapi.Attention) string {
	m, ok := problems[a.Code]
	switch {
	case !ok && len(a.Controllers) == 0:
		return a.Informer + env.Lang.Colon() + translateState(env, a.Code)
	case !ok:
		m = text.AttentionInformer
	}
	if one, ok := problemsOfOne[a.Code]; ok && a.Key != "" {
		m = one
	}
	return env.Say(m, "keys", fmt.Sprint(a.Keys), "controllers", strings.Join(a.Controllers, ", "), "key", a.Key, "leases", strings.Join(a.Leases, ", "),
		"runs", fmt.Sprint(a.Runs), "field", a.Field, "informer", a.Informer, "state", translateState(env, a.Code))
}

// formatKeyDetails writes the details of a key. again says when a parked one runs again.
func formatKeyDetails(env *cmdutil.Env, k *dashapi.KeyDetails, again string) []string {
	state := k.State
	if state == "done" && k.Object == nil && len(k.Runs) > 0 {
		state = cmp.Or(k.Runs[0].Absence, "not found")
	}
	lines := []string{strings.Join([]string{k.ID, k.Kind, translateState(env, state), formatAge(k.Since, k.Time)}, "  ")}
	facts := [][]string{}
	fact := func(name text.Message, value string) {
		if value != "" {
			facts = append(facts, []string{env.Say(name), cmdutil.OneLine(value)})
		}
	}
	fact(text.HeadHolder, k.Holder)
	fact(text.HeadError, k.Error)
	if k.Tries > 0 {
		fact(text.HeadTries, fmt.Sprint(k.Tries))
	}
	if !k.Next.IsZero() {
		fact(text.HeadNext, formatDuration(k.Next.Sub(k.Time)))
	}
	fact(text.HeadAgain, again)
	if k.Ahead > 0 {
		fact(text.HeadAhead, fmt.Sprint(k.Ahead))
	}
	fact(text.HeadWaitsFor, strings.Join(k.WaitsFor, ", "))
	for _, stale := range k.Stale {
		fact(text.HeadStale, stale.Informer+" "+formatAge(stale.Since, k.Time))
	}
	if k.Dropped != nil {
		fact(text.HeadDropped, fmt.Sprint(k.Dropped.Count))
	}
	if k.Loop != nil {
		fact(text.HeadLoop, env.Say(text.AttentionLoop, "key", k.ID, "runs", fmt.Sprint(k.Loop.Runs), "field", k.Loop.Field))
	}
	lines = append(lines, alignColumns(facts)...)
	rows := [][]string{headerRow(env, text.HeadTime, text.HeadTry, text.HeadResult, text.HeadWaited, text.HeadRan, text.HeadWhy)}
	for _, r := range k.Runs {
		if r.Gap > 0 {
			rows = append(rows, []string{env.Say(text.DashGap, "runs", fmt.Sprint(r.Gap))})
			continue
		}
		why := make([]string, 0, len(r.Causes))
		for _, c := range r.Causes {
			why = append(why, describeCause(env, &c))
		}
		rows = append(rows, []string{
			r.Ended.Local().Format(cmdutil.ClockFormat), fmt.Sprint(r.Try), translateState(env, r.Outcome), formatSeconds(r.Waited), formatSeconds(r.Duration), strings.Join(why, "; "),
		})
	}
	if len(rows) > 1 {
		lines = append(append(lines, ""), alignColumns(rows)...)
	}
	if k.Object != nil {
		lines = append(lines, "")
		for line := range strings.Lines(k.Object.YAML) {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

// Limits of a line: the number of changed fields, and the bytes of the values of one.
const (
	maxDiff   = 3
	maxValues = 80
)

// describeCause describes in one line why a key ran.
func describeCause(env *cmdutil.Env, c *dashapi.Cause) string {
	why := translateState(env, c.Type)
	switch {
	case c.Backoff > 0:
		return why + " " + formatSeconds(c.Backoff)
	case c.After > 0:
		return why + " " + formatSeconds(c.After)
	case c.Kind == "":
		return why
	}
	parts := []string{c.Kind + " " + c.Name, translateState(env, c.Event)}
	if c.By != "" {
		parts = append(parts, "("+c.By+")")
	}
	for i, d := range c.Diff {
		if i == maxDiff {
			parts = append(parts, "…")
			break
		}
		if len(d.Old)+len(d.New) > maxValues {
			parts = append(parts, d.Path)
			continue
		}
		parts = append(parts, d.Path+": "+cmp.Or(string(d.Old), "-")+" → "+cmp.Or(string(d.New), "-"))
	}
	return strings.Join(parts, " ")
}
