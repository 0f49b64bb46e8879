package inspect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/dashapi"
)

// formatOverview returns the lines of the overview: the problems, followed by
// tables of the controllers, informers, Lease moves, load and failing keys.
func formatOverview(env *cmdutil.Env, st *dashapi.Status, failing []dashapi.Key) []string {
	head := []string{st.Program, env.Say(text.DashUp, "age", formatAge(st.Started, st.Time))}
	if st.Server != "" {
		head = append(head, env.Say(text.DashServer, "version", st.Server))
	}
	lines := []string{
		strings.Join(append(head, st.Time.Local().Format(cmdutil.ClockFormat)), "  "), "",
	}
	lines = append(append(lines, formatProblems(env, st)...), "")

	rows := [][]string{headerRow(env,
		text.HeadController, text.HeadState, text.HeadQueued, text.HeadOldest,
		text.HeadRunning, text.HeadFailing, text.HeadParked, text.HeadScheduled,
		text.HeadRuns, text.HeadHandled)}
	for _, c := range st.Controllers {
		rows = append(rows, []string{
			c.Name, translateState(env, c.State), fmt.Sprint(c.Keys.Queued),
			ifKnown(!c.LengthOnly, formatAge(c.OldestQueued, st.Time)),
			fmt.Sprintf("%d/%s", c.Keys.Running, ifKnown(c.Workers > 0, fmt.Sprint(c.Workers))),
			fmt.Sprint(c.Keys.Failing), fmt.Sprint(c.Keys.Parked), fmt.Sprint(c.Keys.Scheduled),
			fmt.Sprintf("%.1f", c.PerSecond.Runs),
			ifKnown(!c.ForeignQueue, formatAge(c.LastHandled, st.Time)),
		})
	}
	if len(st.Controllers) > 0 {
		lines = slices.Concat(lines,
			alignColumns(rows), formatLimits(env, st.Controllers), []string{""})
	}

	rows = [][]string{headerRow(env,
		text.HeadInformer, text.HeadState, text.HeadSince, text.HeadObjects, text.HeadCached,
		text.HeadEvents, text.HeadLast, text.HeadScope)}
	for _, i := range st.Informers {
		rows = append(rows, []string{
			i.ID, describeInformerState(env, i.State, i.Stale), formatAge(i.Since, st.Time),
			fmt.Sprint(i.Objects), formatBytes(i.Bytes),
			fmt.Sprintf("%.1f", i.EventsPerSecond), formatAge(i.LastEvent, st.Time), i.Scope,
		})
	}
	if len(st.Informers) > 0 {
		lines = append(append(lines, alignColumns(rows)...), "")
	}

	lines = append(lines, formatMoves(env, st.Moves)...)
	lines = append(lines, formatLoad(env, &st.Load, st.Controllers)...)
	if len(failing) == 0 {
		return lines[:len(lines)-1] // without the last empty line
	}

	rows = [][]string{headerRow(env,
		text.HeadKey, text.HeadState, text.HeadSince, text.HeadTries, text.HeadNext,
		text.HeadError)}
	for _, k := range failing {
		next := cmp.Or(describeNext(env, &k, st.Time), describeWait(env, &k), "-")
		rows = append(rows, []string{
			k.ID, translateState(env, k.State), formatAge(k.Since, st.Time),
			fmt.Sprint(k.Tries), next, cmdutil.OneLine(k.Error),
		})
	}
	return append(lines, alignColumns(rows)...)
}

// formatLimits says what the table of controllers lacks, and what would show it.
func formatLimits(env *cmdutil.Env, controllers []dashapi.Controller) (lines []string) {
	var lengthOnly []string
	for _, c := range controllers {
		if n := c.Keys.Unreconciled; n > 0 {
			lines = append(lines,
				env.Say(text.DashUnreconciled, "controller", c.Name, "keys", fmt.Sprint(n)))
		}
		hasStarted := c.State != "standby" && c.State != "not-started"
		if hasStarted && c.LengthOnly {
			lengthOnly = append(lengthOnly, c.Name)
		}
	}

	if len(lengthOnly) > 0 {
		lines = append(lines,
			env.Say(text.DashLengthOnly, "controllers", strings.Join(lengthOnly, ", ")))
	}
	if slices.ContainsFunc(controllers, func(c dashapi.Controller) bool { return c.ForeignQueue }) {
		lines = append(lines, env.Say(text.DashForeignLimits))
	}
	return lines
}

// formatMoves says when and why the Leases have got new holders.
func formatMoves(env *cmdutil.Env, moves []dashapi.Move) []string {
	if len(moves) == 0 {
		return nil
	}
	rows := [][]string{headerRow(env,
		text.HeadTime, text.HeadLease, text.HeadFrom, text.HeadTo, text.HeadWhy)}
	for _, m := range moves {
		rows = append(rows, []string{
			m.Time.Local().Format(cmdutil.ClockFormat), m.Lease, cmp.Or(m.From, "-"), m.To,
			translateState(env, "move."+m.Reason),
		})
	}
	return append(alignColumns(rows), "")
}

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
