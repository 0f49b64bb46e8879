package inspect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/watch"
)

// alignColumns aligns the cells of rows, two spaces apart. The last column is
// not padded.
func alignColumns(rows [][]string) []string {
	return text.Columns(rows, "  ")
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

func formatSeconds(s float64) string {
	return formatDuration(time.Duration(s * float64(time.Second)))
}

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

// ifKnown returns a cell, or a question mark.
func ifKnown(isKnown bool, cell string) string {
	if !isKnown {
		return "?"
	}
	return cell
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

// describeChecks says what was checked to conclude that all is well.
func describeChecks(env *cmdutil.Env, st *dashapi.Status) string {
	runs := env.Say(text.DashCheckedRuns)
	if len(st.Controllers) == 0 {
		runs = env.Say(text.DashNoControllers)
	}
	if len(st.Informers) == 0 {
		return runs
	}
	return env.Say(text.DashCheckedWatches) + " " + runs
}

// describeNext says when a key is queued, or returns "".
func describeNext(env *cmdutil.Env, k *dashapi.Key, now time.Time) string {
	switch {
	case k.Limited:
		return env.Say(text.DashLimited)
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

// formatProblems says what needs attention, and which other processes work.
func formatProblems(env *cmdutil.Env, st *dashapi.Status) []string {
	var rows [][]string
	for i, a := range slices.Concat(st.Attention, st.Notices) {
		mark := "! "
		if i >= len(st.Attention) {
			mark = "- "
		}
		problem := describeProblem(env, &a)
		if a.More > 0 {
			more := text.AttentionMore
			if a.Error != "" {
				more = text.AttentionOtherErrors
			}
			problem = env.Say(more, "problem", problem, "keys", fmt.Sprint(a.More))
		}
		rows = append(rows, []string{
			mark + problem, formatAge(a.Since, st.Time), describeReason(env, &a),
		})
	}

	// Choose the line to print if there is nothing to report. It must not vouch
	// for other replicas, or for caches that are still being filled.
	var others []string
	calm := text.DashStandsBy
	for _, c := range st.Controllers {
		others = append(others, c.Others...)
		if c.State != "standby" {
			calm = text.DashWellHere
		}
	}
	if len(others) == 0 {
		calm = text.DashAllWell
	}
	isFirstList := func(i dashapi.Informer) bool { return i.State == "listing" && !i.Synced }
	if slices.ContainsFunc(st.Informers, isFirstList) {
		calm = text.DashListing
	}

	lines := alignColumns(rows)
	if len(lines) == 0 {
		lines = append(lines, env.Say(calm))
		if calm == text.DashAllWell || calm == text.DashWellHere {
			lines = append(lines, describeChecks(env, st))
		}
	}

	if len(others) > 0 {
		slices.Sort(others)
		lines = append(lines,
			env.Say(text.DashOthersWork, "others", strings.Join(slices.Compact(others), ", ")))
	}
	return lines
}

// describeReason returns the details of a problem or a notice, or "".
func describeReason(env *cmdutil.Env, a *dashapi.Attention) string {
	switch {
	case a.Code == "loop", a.Code == "looping", a.Code == "changing":
		return describeLoop(env, a.Runs, a.Field, a.By)
	case a.Code == "fight" && a.By != "":
		return a.Field + " (" + a.By + ")"
	case a.Code == "fight":
		return a.Field
	case a.Unobserved != nil:
		var counts []string
		for _, c := range a.Unobserved {
			counts = append(counts, env.Say(text.DashUnobservedRuns,
				"name", c.Name, "failures", fmt.Sprint(c.Failures), "runs", fmt.Sprint(c.Runs)))
		}
		return strings.Join(counts, ", ")
	case a.Running != nil:
		return strings.Join(a.Running, ", ")
	case a.PerSecond != nil:
		return env.Say(text.DashRates,
			"come", fmt.Sprint(a.PerSecond.Queued), "done", fmt.Sprint(a.PerSecond.Runs))
	}
	return cmdutil.OneLine(a.Error)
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

// formatStack returns a stack below a heading.
func formatStack(heading, stack string) []string {
	lines := []string{"", heading}
	for line := range strings.Lines(stack) {
		lines = append(lines, strings.ReplaceAll(strings.TrimSuffix(line, "\n"), "\t", "    "))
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

// describeInformerState translates the state of an informer, and adds that its
// cache is stale.
func describeInformerState(env *cmdutil.Env, state string, isStale bool) string {
	if !isStale || state == "stale" {
		return translateState(env, state)
	}
	return env.Say(text.DashStale, "state", translateState(env, state))
}

// problems are the codes of problems that need a user's attention. Other codes are
// states of informers.
var problems = map[string]text.Message{
	"parked":         text.AttentionParked,
	"retrying":       text.AttentionRetrying,
	"panic":          text.AttentionPanic,
	"stuck":          text.AttentionStuck,
	"behind":         text.AttentionBehind,
	"overrun":        text.AttentionOverrun,
	"loop":           text.AttentionLoop,
	"no-worker":      text.AttentionNoWorker,
	"waiting":        text.AttentionWaiting,
	"fight":          text.AttentionFight,
	"all-stuck":      text.AttentionAllStuck,
	"lease-unusable": text.AttentionUnusable,
	"stopped":        text.NoticeStopped,
	"unobserved":     text.NoticeUnobserved,
	"starting":       text.NoticeStarting,
	"not-elected":    text.NoticeNotElected,
	"taking-over":    text.NoticeTakingOver,
	"all-busy":       text.NoticeAllBusy,
	"slow":           text.NoticeSlow,
	"catching-up":    text.NoticeCatchingUp,
	"backlog":        text.NoticeBacklog,
	"missing-object": text.NoticeMissingObjects,
	"looping":        text.NoticeLooping,
	"changing":       text.NoticeChanging,
	"frequent":       text.NoticeFrequent,
}

// problemsOfOne are the texts for a problem of a single key.
var problemsOfOne = map[string]text.Message{
	"parked":         text.OneParked,
	"retrying":       text.OneRetrying,
	"panic":          text.OnePanic,
	"missing-object": text.OneMissingObject,
}

// describeProblem returns the headline of a problem or a notice.
func describeProblem(env *cmdutil.Env, a *dashapi.Attention) string {
	informer := a.Informer
	if a.MoreInformers > 0 {
		informer = env.Say(text.DashMoreInformers,
			"informer", informer, "count", fmt.Sprint(a.MoreInformers))
	}

	m, ok := problems[a.Code]
	switch {
	case !ok && len(a.Controllers) == 0:
		return informer + env.Lang.Colon() + translateState(env, a.Code)
	case a.Stale && a.Keys > 0:
		m = text.AttentionStale
	case !ok:
		m = text.AttentionInformer
	}
	if one, ok := problemsOfOne[a.Code]; ok && a.Key != "" {
		m = one
	}

	leases := strings.Join(a.Leases, ", ")
	line := env.Say(m,
		"keys", fmt.Sprint(a.Keys), "controllers", strings.Join(a.Controllers, ", "),
		"key", a.Key, "leases", leases,
		"informer", informer, "state", describeInformerState(env, a.Code, a.Stale),
		"object", a.Object, "left", formatSeconds(a.Left), "runs", fmt.Sprint(a.Runs))
	if a.Informer != "" && leases != "" { // one outage causes both
		return env.Say(text.DashAndNoLeader, "problem", line, "leases", leases)
	}
	return line
}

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
