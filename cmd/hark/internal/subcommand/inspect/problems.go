package inspect

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/dashapi"
)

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
