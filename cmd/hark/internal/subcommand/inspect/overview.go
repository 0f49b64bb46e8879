package inspect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/dashapi"
)

// formatOverview returns the lines that "hark inspect ADDR" prints about the
// whole program. failing holds the keys to list at the end. Package dashapi
// describes the fields and states that appear in this file.
//
// The page consists of sections with an empty line between them. Each has a
// function of its own, and is left out if that returns no lines.
func formatOverview(env *cmdutil.Env, status *dashapi.Status, failing []dashapi.Key) []string {
	sections := [][]string{
		formatProblems(env, status),
		formatControllers(env, status),
		formatInformers(env, status),
		formatMoves(env, status.Moves),
		formatLoad(env, &status.Load, status.Controllers, status.Time),
		formatFailingKeys(env, failing, status.Time),
	}

	lines := []string{formatTitle(env, status)}
	for _, section := range sections {
		lines = appendSection(lines, section)
	}
	return lines
}

// formatTitle returns the first line: the program, its uptime, the version of
// the API server or the number of clusters, and the time.
func formatTitle(env *cmdutil.Env, status *dashapi.Status) string {
	uptime := formatAge(status.Started, status.Time)
	head := []string{status.Program, env.Say(text.DashUptime, "age", uptime)}
	if status.Server != "" {
		head = append(head, env.Say(text.DashServerVersion, "version", status.Server))
	}
	if status.Clusters > 0 {
		head = append(head, env.Say(text.DashClusters, "count", fmt.Sprint(status.Clusters)))
	}
	head = append(head, formatClock(status.Time))
	return strings.Join(head, "  ")
}

// formatControllers returns the table of controllers, with its footnotes. A
// controller that runs on another library's queue reveals less, so some of its
// cells may be "?": see formatFootnotes.
func formatControllers(env *cmdutil.Env, status *dashapi.Status) []string {
	if len(status.Controllers) == 0 {
		return nil
	}

	rows := [][]string{headerRow(env,
		text.HeadController, text.HeadState, text.HeadQueued, text.HeadOldest,
		text.HeadRunning, text.HeadFailing, text.HeadParked, text.HeadScheduled,
		text.HeadRunRate, text.HeadLastChange)}
	for _, c := range status.Controllers {
		workers := ifKnown(c.Workers > 0, fmt.Sprint(c.Workers)) // 0 means not known
		rows = append(rows, []string{
			c.Name,
			translateCode(env, c.State),
			fmt.Sprint(c.Keys.Queued),
			ifKnown(!c.LengthOnly, formatAge(c.OldestQueued, status.Time)),
			fmt.Sprintf("%d/%s", c.Keys.Running, workers),
			fmt.Sprint(c.Keys.Failing),
			fmt.Sprint(c.Keys.Parked),
			fmt.Sprint(c.Keys.Scheduled),
			fmt.Sprintf("%.1f", c.PerSecond.Runs),
			ifKnown(!c.ForeignQueue, formatAge(c.LastHandled, status.Time)),
		})
	}
	return append(alignColumns(rows), formatFootnotes(env, status.Controllers)...)
}

// formatInformers returns the table of informers.
func formatInformers(env *cmdutil.Env, status *dashapi.Status) []string {
	if len(status.Informers) == 0 {
		return nil
	}

	rows := [][]string{headerRow(env,
		text.HeadInformer, text.HeadState, text.HeadSince, text.HeadObjects, text.HeadCached,
		text.HeadEventRate, text.HeadLastContact, text.HeadScope)}
	for _, informer := range status.Informers {
		// The ID may contain the scope, which has a column of its own here.
		name := informer.Resource
		if informer.Content != "" {
			name += " (" + informer.Content + ")"
		}

		state := describeInformerState(env, informer.State, informer.Stale)
		if informer.FailingClusters > 0 {
			state = env.Say(text.DashFailsInClusters,
				"failing", fmt.Sprint(informer.FailingClusters), "all", fmt.Sprint(informer.Clusters))
		}

		rows = append(rows, []string{
			name,
			state,
			formatAge(informer.Since, status.Time),
			fmt.Sprint(informer.Objects),
			formatBytes(informer.Bytes),
			fmt.Sprintf("%.1f", informer.EventsPerSecond),
			formatAge(informer.LastEvent, status.Time),
			informer.Scope,
		})
	}
	return alignColumns(rows)
}

// formatFailingKeys returns a table of keys with their last errors.
func formatFailingKeys(env *cmdutil.Env, failing []dashapi.Key, now time.Time) []string {
	if len(failing) == 0 {
		return nil
	}

	rows := [][]string{headerRow(env,
		text.HeadKey, text.HeadState, text.HeadSince,
		text.HeadTries, text.HeadNext, text.HeadError)}
	for _, k := range failing {
		// A failing key either waits for its retry to become due, or is queued
		// and waits for a worker. Other keys, such as those that are not
		// retried, get "-".
		next := cmp.Or(describeNext(env, &k, now), describeWait(env, &k), "-")
		rows = append(rows, []string{
			k.ID, translateCode(env, k.State), formatAge(k.Since, now),
			fmt.Sprint(k.Tries), next, cmdutil.OneLine(k.Error),
		})
	}
	return alignColumns(rows)
}

// formatFootnotes says what the table of controllers cannot show. If another
// library, such as controller-runtime, fills a controller's queue and runs its
// workers (ForeignQueue), the dashboard does not see why keys run. If that
// queue also reveals nothing but its length (LengthOnly), the dashboard does
// not even see which keys wait.
func formatFootnotes(env *cmdutil.Env, controllers []dashapi.Controller) (lines []string) {
	var lengthOnly []string
	for _, c := range controllers {
		// The table has no column for these keys, which only a controller with
		// a ForeignQueue has.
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
			env.Say(text.DashQueueLengthOnly, "controllers", strings.Join(lengthOnly, ", ")))
	}
	if slices.ContainsFunc(controllers, func(c dashapi.Controller) bool { return c.ForeignQueue }) {
		lines = append(lines, env.Say(text.DashControllerRuntimeLimits))
	}
	return lines
}

// formatMoves returns a table of when and why the Leases of leader election
// changed their holders.
func formatMoves(env *cmdutil.Env, moves []dashapi.Move) []string {
	if len(moves) == 0 {
		return nil
	}

	rows := [][]string{headerRow(env,
		text.HeadTime, text.HeadLease, text.HeadFrom, text.HeadTo, text.HeadWhy)}
	for _, m := range moves {
		rows = append(rows, []string{
			formatClock(m.Time), m.Lease, cmp.Or(m.From, "-"), m.To,
			translateCode(env, "move."+m.Reason), // text.DashState uses this prefix
		})
	}
	return alignColumns(rows)
}

// formatLoad returns the tables of the namespaces and the field managers
// (writers) that cause the most load. It returns neither if the dashboard knows
// no namespace with load.
func formatLoad(
	env *cmdutil.Env, load *dashapi.Load, controllers []dashapi.Controller, now time.Time,
) []string {
	if len(load.Namespaces) == 0 {
		return nil
	}

	// Without a controller, the dashboard sees neither workers nor queues. And
	// if a queue reveals only its length, its keys cannot be counted by
	// namespace.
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

	lines := append([]string{env.Say(text.DashLoadTitle)}, alignColumns(rows)...)
	if !load.BytesTime.IsZero() {
		lines = append(lines, env.Say(text.DashOldBytes, "age", formatAge(load.BytesTime, now)))
	}
	return appendSection(lines, formatWriters(env, load))
}

// formatWriters returns the table of the field managers with the most changes.
func formatWriters(env *cmdutil.Env, load *dashapi.Load) []string {
	if len(load.Writers) == 0 {
		return nil
	}

	rows := [][]string{headerRow(env, text.HeadWriter, text.HeadChanges)}
	for _, w := range load.Writers {
		rows = append(rows, []string{
			cmp.Or(cmdutil.OneLine(w.Name), env.Say(text.DashNoWriter)),
			fmt.Sprint(w.Changes),
		})
	}
	if load.OtherChanges > 0 {
		rows = append(rows, []string{env.Say(text.DashOthers), fmt.Sprint(load.OtherChanges)})
	}

	lines := alignColumns(rows)
	if load.Sampled {
		lines = append(lines, env.Say(text.DashSampled))
	}
	return lines
}
