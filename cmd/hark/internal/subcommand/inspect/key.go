package inspect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/watch"
)

// formatKeyDetails writes the details of a key. again says when a parked one
// runs again.
func formatKeyDetails(env *cmdutil.Env, k *dashapi.KeyDetails, again string) []string {
	state := k.State
	lacksObject := k.Kind != "" && k.Object == nil
	if state == "done" && lacksObject && len(k.Runs) > 0 {
		state = cmp.Or(k.Runs[0].Absence, "not found")
	}
	if k.Stuck {
		state = "stuck"
	}
	head := []string{k.ID, k.Kind, translateState(env, state), formatAge(k.Since, k.Time)}
	if state == "done" && k.Terminating {
		// Leave out the age, because Since is the end of the last run and not
		// the time of the deletion.
		head = []string{k.ID, k.Kind, translateState(env, "terminating")}
	}
	lines := []string{strings.Join(head, "  ")}

	// A table of facts follows the heading. Empty values are left out.
	facts := [][]string{}
	fact := func(name text.Message, value string) {
		if value != "" {
			facts = append(facts, []string{env.Say(name), cmdutil.OneLine(value)})
		}
	}

	if k.Terminating && k.Object != nil {
		fact(text.HeadDeleting, describeFinalizers(env, k.Object.Finalizers))
	}
	if k.Changed {
		fact(text.HeadChanged, env.Say(text.DashChanged))
	}
	if k.FrequentRuns > 0 {
		fact(text.HeadRecentRuns, fmt.Sprint(k.FrequentRuns))
	}
	fact(text.HeadHolder, k.Holder)
	fact(text.HeadError, k.Error)
	if k.Tries > 0 {
		fact(text.HeadTries, fmt.Sprint(k.Tries))
	}
	if k.Limited {
		fact(text.HeadWaitsFor, env.Say(text.DashLimited))
	} else {
		fact(text.HeadNext, describeNext(env, &k.Key, k.Time))
	}
	fact(text.HeadAgain, again)
	if k.State == "queued" && k.Cause != nil {
		fact(text.HeadWhy, describeCause(env, k.Cause))
	}
	fact(text.HeadClass, translateState(env, k.Class))
	fact(text.HeadLane, k.Lane)
	fact(text.HeadWait, describeWait(env, &k.Key))
	if k.Ahead > 0 {
		fact(text.HeadAhead, fmt.Sprint(k.Ahead))
	}
	fact(text.HeadWaitsFor, strings.Join(k.WaitsFor, ", "))
	for _, stale := range k.Stale {
		fact(text.HeadStale, stale.Informer+" "+formatAge(stale.Since, k.Time))
	}

	if k.Dropped != nil {
		fact(text.HeadDropped, env.Say(text.DashDropped,
			"count", fmt.Sprint(k.Dropped.Count), "age", formatAge(k.Dropped.Last, k.Time)))
		for _, c := range k.Dropped.Unreconciled {
			fact(text.HeadNoRun,
				c.Time.Local().Format(cmdutil.ClockFormat)+" "+describeCause(env, &c))
		}
	}
	for _, child := range k.UnwatchedChildren {
		key := watch.Key{Namespace: child.Namespace, Name: child.Name}
		fact(text.HeadUnwatched, env.Say(text.DashUnwatched,
			"child", child.Kind+" "+key.String(),
			"age", formatAge(child.Written, k.Time),
			"selectors", strings.Join(child.Selectors, " "+env.Say(text.DashOr)+" ")))
	}
	if k.Loop != nil {
		fact(text.HeadLoop, describeLoop(env, k.Loop.Runs, k.Loop.Field, k.Loop.By))
	}

	for _, read := range k.Reads {
		described := describeRead(env, &read)
		if read.Empty {
			m := text.DashIsMissing
			if read.List {
				m = text.DashIsEmpty
			}
			described = env.Say(m, "read", described)
		}
		fact(text.HeadReads, described)
	}
	if k.MoreReads > 0 {
		fact(text.HeadReads, env.Say(text.DashMoreReads, "count", fmt.Sprint(k.MoreReads)))
	}

	lines = append(lines, alignColumns(facts)...)
	if k.Stack != "" {
		lines = append(lines, formatStack(env.Say(text.HeadStack), k.Stack)...)
	}

	// The page ends with the remembered runs and the object itself.
	rows := [][]string{headerRow(env,
		text.HeadTime, text.HeadTry, text.HeadResult, text.HeadWaited, text.HeadRan,
		text.HeadWhy)}
	for _, r := range k.Runs {
		if r.Gap > 0 {
			rows = append(rows, []string{env.Say(text.DashGap, "runs", fmt.Sprint(r.Gap))})
			continue
		}
		waited := formatSeconds(r.Waited)
		if r.WaitUnknown {
			waited = "?"
		}

		why := make([]string, 0, len(r.Causes))
		for _, c := range r.Causes {
			why = append(why, describeCause(env, &c))
		}
		rows = append(rows, []string{
			r.Ended.Local().Format(cmdutil.ClockFormat), fmt.Sprint(r.Try),
			translateState(env, r.Outcome), waited, formatSeconds(r.Duration),
			strings.Join(why, "; "),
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

// describeFinalizers says which finalizers a deletion waits for.
func describeFinalizers(env *cmdutil.Env, finalizers []string) string {
	if len(finalizers) == 0 {
		return env.Say(text.DashNoFinalizer)
	}
	return env.Say(text.DashFinalizers,
		"count", fmt.Sprint(len(finalizers)), "finalizers", strings.Join(finalizers, ", "))
}

func describeRead(env *cmdutil.Env, r *dashapi.Read) string {
	if !r.List {
		return r.Kind + " " + watch.Key{Namespace: r.Namespace, Name: r.Name}.String()
	}

	m := text.DashListIn
	if r.Namespace == "" {
		m = text.DashListOfAll
	}
	list := env.Say(m, "kind", r.Kind, "namespace", r.Namespace)
	if r.Selector == "" {
		return list
	}
	return list + env.Lang.Colon() + r.Selector
}

// Limits of a line: the number of changed fields, and the bytes of the values
// of one.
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
	if c.Read {
		parts = []string{env.Say(text.DashRead, "change", strings.Join(parts, " "))}
	}
	if c.Preceded {
		parts = slices.Insert(parts, 0, env.Say(text.DashPreceded))
	}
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
		parts = append(parts,
			d.Path+": "+cmp.Or(string(d.Old), "-")+" → "+cmp.Or(string(d.New), "-"))
	}
	return strings.Join(parts, " ")
}
