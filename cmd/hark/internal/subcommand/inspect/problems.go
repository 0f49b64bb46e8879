package inspect

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/dashapi"
)

// This file formats what "hark inspect" says first: whether anything is wrong.
// A dashboard reports problems, which a person should look at, and notices,
// which may be harmless. Both have the type dashapi.Attention, whose
// documentation lists the codes that appear here, and the fields that each code
// sets.

// formatProblems returns the first section of the overview. It lists the
// problems, marked with "!", and then the notices, marked with "-". If there
// are neither, it has the lines of formatAllClear instead. If other replicas of
// the program hold Leases, a last line names them, because their problems are
// not shown here.
func formatProblems(env *cmdutil.Env, status *dashapi.Status) []string {
	var rows [][]string
	for _, problem := range status.Attention {
		rows = append(rows, problemRow(env, "! ", &problem, status.Time))
	}
	for _, notice := range status.Notices {
		rows = append(rows, problemRow(env, "- ", &notice, status.Time))
	}

	lines := alignColumns(rows)
	if len(lines) == 0 {
		lines = formatAllClear(env, status)
	}
	if others := otherReplicas(status); len(others) > 0 {
		lines = append(lines, env.Say(text.DashOthersWork, "others", strings.Join(others, ", ")))
	}
	return lines
}

// problemRow returns the headline, age and details of a problem or a notice.
func problemRow(env *cmdutil.Env, mark string, a *dashapi.Attention, now time.Time) []string {
	headline := describeProblem(env, a)

	// The dashboard lists only a few entries with the same code. In the last of
	// them, More counts the keys that got no entry of their own.
	if a.More > 0 {
		more := text.AttentionMoreKeys
		if a.Error != "" {
			more = text.AttentionOtherErrors
		}
		headline = env.Say(more, "problem", headline, "keys", fmt.Sprint(a.More))
	}
	return []string{mark + headline, formatAge(a.Since, now), describeDetails(env, a)}
}

// formatAllClear returns the lines to print if there are no problems or
// notices. That need not mean that all is well: nothing may have run yet
// because the caches are still being filled, or the work may be done by other
// replicas, of which this dashboard knows nothing. So the lines claim only what
// is known.
func formatAllClear(env *cmdutil.Env, status *dashapi.Status) []string {
	isInFirstList := func(i dashapi.Informer) bool { return i.State == "listing" && !i.Synced }
	isActive := func(c dashapi.Controller) bool { return c.State != "standby" }

	switch {
	case slices.ContainsFunc(status.Informers, isInFirstList):
		return []string{env.Say(text.DashListing)}
	case len(otherReplicas(status)) == 0:
		return []string{env.Say(text.DashNoProblems), describeChecks(env, status)}
	case slices.ContainsFunc(status.Controllers, isActive):
		return []string{env.Say(text.DashNoProblemsHere), describeChecks(env, status)}
	default: // other replicas do all the work
		return []string{env.Say(text.DashStandsBy)}
	}
}

// otherReplicas returns the sorted names of the other processes that hold a
// Lease of any of the controllers, and so reconcile some or all of its objects.
func otherReplicas(status *dashapi.Status) []string {
	var others []string
	for _, c := range status.Controllers {
		others = append(others, c.Others...)
	}
	slices.Sort(others)
	return slices.Compact(others)
}

// describeChecks says what was checked to conclude that all is well.
func describeChecks(env *cmdutil.Env, status *dashapi.Status) string {
	runs := env.Say(text.DashCheckedRuns)
	if len(status.Controllers) == 0 {
		runs = env.Say(text.DashNoControllers)
	}
	if len(status.Informers) == 0 {
		return runs
	}
	return env.Say(text.DashCheckedWatches) + " " + runs
}

// headlines holds the text for each dashapi.Attention.Code. A code that is not
// listed here is the state of a failing informer.
var headlines = map[string]text.Message{
	// Problems.
	"parked":         text.AttentionParked,
	"abandoned":      text.AttentionAbandoned,
	"retrying":       text.AttentionRetrying,
	"unfinished":     text.AttentionUnfinished,
	"filter-failed":  text.AttentionFilterFailed,
	"panic":          text.AttentionPanic,
	"stuck":          text.AttentionStuck,
	"behind":         text.AttentionBehind,
	"overrun":        text.AttentionOverrun,
	"loop":           text.AttentionLoop,
	"no-worker":      text.AttentionNoLeader,
	"waiting":        text.AttentionWaiting,
	"fight":          text.AttentionFight,
	"all-stuck":      text.AttentionAllStuck,
	"lease-unusable": text.AttentionLeaseUnusable,

	// Notices.
	"stopped":        text.NoticeStopped,
	"stopping":       text.NoticeStopping,
	"dry-run":        text.NoticeDryRun,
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
	"old-keys":       text.NoticeOldKeys,
}

// headlinesOfOneKey holds texts that name a key instead of counting keys. They
// take precedence over headlines if only one key is affected, in which case
// Attention.Key is set.
var headlinesOfOneKey = map[string]text.Message{
	"parked":         text.OneKeyParked,
	"abandoned":      text.OneKeyAbandoned,
	"retrying":       text.OneKeyRetrying,
	"unfinished":     text.OneKeyUnfinished,
	"filter-failed":  text.OneKeyFilterFailed,
	"panic":          text.OneKeyPanics,
	"missing-object": text.OneKeyMissesObject,
}

// describeProblem returns the headline of a problem or a notice.
func describeProblem(env *cmdutil.Env, a *dashapi.Attention) string {
	informer := a.Informer
	if a.MoreInformers > 0 {
		informer = env.Say(text.DashMoreInformers,
			"informer", informer, "count", fmt.Sprint(a.MoreInformers))
	}

	if a.Host != "" {
		informer = env.Say(text.DashInformerOfCluster, "host", a.Host, "informer", informer)
	}

	// For a failing informer that affects no controller, its state says it all.
	_, hasHeadline := headlines[a.Code]
	isInformerState := !hasHeadline
	if isInformerState && len(a.Controllers) == 0 {
		return informer + env.Lang.Colon() + translateCode(env, a.Code)
	}

	// Each headline uses only some of these values.
	leases := strings.Join(a.Leases, ", ")
	line := env.Say(headlineFor(a),
		"keys", fmt.Sprint(a.Keys), "controllers", strings.Join(a.Controllers, ", "),
		"key", a.Key, "leases", leases,
		"informer", informer, "state", describeInformerState(env, a.Code, a.Stale),
		"object", a.Object, "left", formatSeconds(a.Left), "runs", fmt.Sprint(a.Runs))

	// The outage that stops an informer may also leave Leases without a leader.
	if a.Informer != "" && leases != "" {
		return env.Say(text.DashAndNoLeader, "problem", line, "leases", leases)
	}
	return line
}

// headlineFor returns the most specific text for a problem or a notice.
func headlineFor(a *dashapi.Attention) text.Message {
	if headline, ok := headlinesOfOneKey[a.Code]; ok && a.Key != "" {
		return headline
	}

	// If the cache of an informer is stale, the reconciles that need it wait,
	// and Keys counts their keys.
	if a.Stale && a.Keys > 0 {
		return text.AttentionStale
	}
	if headline, ok := headlines[a.Code]; ok {
		return headline
	}
	return text.AttentionInformer
}

// describeDetails returns the last column for a problem or a notice. Some codes
// come with details of their own, such as the contested field if the controller
// and another writer keep undoing each other's changes (a fight). For the
// others, the result is the text of the error, or "" if there is none.
func describeDetails(env *cmdutil.Env, a *dashapi.Attention) string {
	switch {
	case a.Code == "loop", a.Code == "looping", a.Code == "changing":
		return describeLoop(env, a.Runs, a.Field, a.By)
	case a.Code == "fight" && a.By != "":
		return a.Field + " (" + a.By + ")"
	case a.Code == "fight":
		return a.Field
	case a.Unobserved != nil: // controllers of which only totals are known
		var counts []string
		for _, c := range a.Unobserved {
			counts = append(counts, env.Say(text.DashUnobservedRuns,
				"name", c.Name, "failures", fmt.Sprint(c.Failures), "runs", fmt.Sprint(c.Runs)))
		}
		return strings.Join(counts, ", ")
	case a.Running != nil: // the keys that occupy all workers
		return strings.Join(a.Running, ", ")
	case a.PerSecond != nil: // the rates of a queue that has a backlog
		return env.Say(text.DashQueueRates,
			"come", fmt.Sprint(a.PerSecond.Queued), "done", fmt.Sprint(a.PerSecond.Runs))
	}
	return cmdutil.OneLine(a.Error)
}
