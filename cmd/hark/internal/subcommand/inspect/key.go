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

// This file formats the page of "hark inspect" about one key. A key names an
// object that a controller reconciles, and a run is one reconcile of that key.
// dashapi.KeyDetails describes the fields and codes that are used here.

// formatKeyDetails returns the lines that "hark inspect ADDR KEY" prints: a
// title, a table of facts, a stack if there is one, the last runs, and the
// object. retryAdvice says how to retry a key that failed for good, or is "".
func formatKeyDetails(env *cmdutil.Env, k *dashapi.KeyDetails, retryAdvice string) []string {
	facts := factTable{env: env}
	facts.addState(k)
	facts.addNextRun(k, retryAdvice)
	facts.addMissedChanges(k)
	if k.Loop != nil {
		facts.add(text.HeadLoop, describeLoop(env, k.Loop.Runs, k.Loop.Field, k.Loop.By))
	}
	facts.addReads(k)

	lines := []string{formatKeyTitle(env, k)}
	lines = append(lines, alignColumns(facts.rows)...)
	if k.Stack != "" {
		lines = append(lines, formatStack(env.Say(text.HeadStack), k.Stack)...)
	}
	lines = appendSection(lines, formatRuns(env, k.Runs))

	if k.Object != nil {
		lines = append(lines, "")
		for line := range strings.Lines(k.Object.YAML) {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

// formatKeyTitle returns the first line: the key, its kind, its state, and the
// age of that state. A key that is done while its object is being deleted is
// shown as terminating, without an age.
func formatKeyTitle(env *cmdutil.Env, k *dashapi.KeyDetails) string {
	state := displayedState(k)
	if state == "done" && k.Terminating {
		// Leave out the age, because Since is the end of the last run and not
		// the time of the deletion.
		return strings.Join([]string{k.ID, k.Kind, translateCode(env, "terminating")}, "  ")
	}
	age := formatAge(k.Since, k.Time)
	return strings.Join([]string{k.ID, k.Kind, translateCode(env, state), age}, "  ")
}

// displayedState returns the state of a key, or a more specific word if its run
// is stuck or its object is gone.
func displayedState(k *dashapi.KeyDetails) string {
	hasFinished := k.State == "done" && len(k.Runs) > 0
	isGone := k.Kind != "" && k.Object == nil // a key without a kind never has an object
	switch {
	case k.Stuck:
		return "stuck"
	case hasFinished && isGone:
		// The newest run records why it found no object, for example because it
		// was deleted. If the object was still there at that time, the reason
		// is not known.
		return cmp.Or(k.Runs[0].Absence, "not found")
	}
	return k.State
}

// factTable collects what is known about a key, as rows of a label and a value.
// Most facts apply only to some keys, and the others get no row.
type factTable struct {
	env  *cmdutil.Env
	rows [][]string
}

// add adds a row, unless value is empty.
func (t *factTable) add(label text.Message, value string) {
	if value != "" {
		t.rows = append(t.rows, []string{t.env.Say(label), cmdutil.OneLine(value)})
	}
}

// addState adds the state of the object, and how the recent runs went.
func (t *factTable) addState(k *dashapi.KeyDetails) {
	if k.Terminating && k.Object != nil {
		t.add(text.HeadDeleting, describeFinalizers(t.env, k.Object.Finalizers))
	}
	if k.Changed {
		t.add(text.HeadChanged, t.env.Say(text.DashSinceLastRun))
	}
	if k.FrequentRuns > 0 {
		t.add(text.HeadRecentRuns, fmt.Sprint(k.FrequentRuns))
	}
	t.add(text.HeadHolder, k.Holder)
	t.add(text.HeadError, k.Error)
	if k.Tries > 0 {
		t.add(text.HeadTries, fmt.Sprint(k.Tries))
	}
}

// addNextRun adds when and why the key runs next, and what it waits for.
func (t *factTable) addNextRun(k *dashapi.KeyDetails, retryAdvice string) {
	// Limited means that the backoff has passed, and that the key now waits for
	// the rate limit that all retries share. So there is no time to show.
	if k.Limited {
		t.add(text.HeadWaitsFor, t.env.Say(text.DashRetryLimit))
	} else {
		t.add(text.HeadNext, describeNext(t.env, &k.Key, k.Time))
	}
	t.add(text.HeadRunsAgain, retryAdvice)
	if k.State == "queued" && k.Cause != nil {
		t.add(text.HeadWhy, describeCause(t.env, k.Cause))
	}

	// The key's place in the queue. Its class is its priority, and its lane is
	// the group of keys, such as a namespace, that takes turns with other
	// groups.
	t.add(text.HeadClass, translateCode(t.env, k.Class))
	t.add(text.HeadLane, k.Lane)
	t.add(text.HeadExpectedWait, describeWait(t.env, &k.Key))
	if k.Ahead > 0 {
		t.add(text.HeadAhead, fmt.Sprint(k.Ahead))
	}

	// The informers whose first list the controller still waits for, and those
	// that no longer receive changes.
	t.add(text.HeadWaitsFor, strings.Join(k.WaitsFor, ", "))
	for _, stale := range k.Stale {
		t.add(text.HeadStale, stale.Informer+" "+formatAge(stale.Since, k.Time))
	}
}

// addMissedChanges adds the reasons why a change may not have led to a run.
// Either a filter of the controller dropped the event, or the change was to an
// owned object (a child) that the controller's label selectors do not match.
func (t *factTable) addMissedChanges(k *dashapi.KeyDetails) {
	if k.Dropped != nil {
		t.add(text.HeadDropped, t.env.Say(text.DashDroppedChanges,
			"count", fmt.Sprint(k.Dropped.Count), "age", formatAge(k.Dropped.Last, k.Time)))
		for _, c := range k.Dropped.Unreconciled {
			t.add(text.HeadNoRun, formatClock(c.Time)+" "+describeCause(t.env, &c))
		}
	}

	for _, child := range k.UnwatchedChildren {
		key := watch.Key{Namespace: child.Namespace, Name: child.Name}
		t.add(text.HeadUnwatched, t.env.Say(text.DashUnwatchedChild,
			"child", child.Kind+" "+key.String(),
			"age", formatAge(child.Written, k.Time),
			"selectors", strings.Join(child.Selectors, " "+t.env.Say(text.DashOr)+" ")))
	}
}

// addReads adds the objects and lists that the key's runs have read from the
// cache. A change of one of them runs the key again.
func (t *factTable) addReads(k *dashapi.KeyDetails) {
	for _, read := range k.Reads {
		described := describeRead(t.env, &read)
		if read.Empty {
			message := text.DashReadMissing
			if read.List {
				message = text.DashReadEmpty
			}
			described = t.env.Say(message, "read", described)
		}
		t.add(text.HeadReads, described)
	}
	if k.MoreReads > 0 {
		t.add(text.HeadReads, t.env.Say(text.DashMoreReads, "count", fmt.Sprint(k.MoreReads)))
	}
}

// formatRuns returns the table of a key's last runs, or nil if there are none.
func formatRuns(env *cmdutil.Env, runs []dashapi.Run) []string {
	if len(runs) == 0 {
		return nil
	}

	rows := [][]string{headerRow(env,
		text.HeadTime, text.HeadTry, text.HeadResult,
		text.HeadWaited, text.HeadRan, text.HeadWhy)}
	for _, run := range runs {
		rows = append(rows, runRow(env, &run))
	}
	return alignColumns(rows)
}

// runRow returns the row for a run, or for a gap of runs that the dashboard
// does not remember.
func runRow(env *cmdutil.Env, run *dashapi.Run) []string {
	if run.Gap > 0 {
		return []string{env.Say(text.DashOmittedRuns, "runs", fmt.Sprint(run.Gap))}
	}

	var causes []string
	for _, c := range run.Causes {
		causes = append(causes, describeCause(env, &c))
	}
	return []string{
		formatClock(run.Ended),
		fmt.Sprint(run.Try),
		translateCode(env, run.Outcome),
		ifKnown(!run.WaitUnknown, formatSeconds(run.Waited)),
		formatSeconds(run.Duration),
		strings.Join(causes, "; "),
	}
}

// describeFinalizers says which finalizers a deletion waits for.
func describeFinalizers(env *cmdutil.Env, finalizers []string) string {
	if len(finalizers) == 0 {
		return env.Say(text.DashNoFinalizer)
	}
	return env.Say(text.DashFinalizers,
		"count", fmt.Sprint(len(finalizers)), "finalizers", strings.Join(finalizers, ", "))
}

// describeRead names the object or the list that a reconcile read.
func describeRead(env *cmdutil.Env, r *dashapi.Read) string {
	if !r.List {
		return r.Kind + " " + watch.Key{Namespace: r.Namespace, Name: r.Name}.String()
	}

	message := text.DashListIn
	if r.Namespace == "" {
		message = text.DashListOfAll
	}
	list := env.Say(message, "kind", r.Kind, "namespace", r.Namespace)
	if r.Selector == "" {
		return list
	}
	return list + env.Lang.Colon() + r.Selector
}

// describeCause describes in one line why a key ran or will run, or which
// change a filter has dropped.
func describeCause(env *cmdutil.Env, c *dashapi.Cause) string {
	why := translateCode(env, c.Type)
	switch {
	case c.Backoff > 0: // a retry after a failure
		return why + " " + formatSeconds(c.Backoff)
	case c.After > 0: // the previous run returned RequeueAfter
		return why + " " + formatSeconds(c.After)
	case c.Kind == "": // no object is involved, as in a requeue by hand
		return why
	}

	// The cause is a change of an object. Read means that the change concerns
	// the key because an earlier run has read that object.
	parts := []string{c.Kind + " " + c.Name, translateCode(env, c.Event)}
	if c.Read {
		parts = []string{env.Say(text.DashCauseWasRead, "change", strings.Join(parts, " "))}
	}

	// If another library fills the queue, the dashboard knows only that the
	// change came before the run, and not whether it was the cause.
	if c.Preceded {
		parts = slices.Insert(parts, 0, env.Say(text.DashCauseUnknown))
	}
	if c.By != "" {
		parts = append(parts, "("+c.By+")")
	}
	parts = append(parts, describeDiff(c.Diff)...)
	return strings.Join(parts, " ")
}

// These limits keep the description of a change short enough for one line.
const (
	maxDiffFields = 3  // further fields are replaced by "…"
	maxValueBytes = 80 // of the old and new value together; longer ones are omitted
)

// describeDiff returns a text such as "spec.replicas: 1 → 2" for each of the
// first maxDiffFields changed fields. "-" stands for the missing value of a
// field that was added or removed.
func describeDiff(diff []dashapi.FieldChange) (parts []string) {
	for i, change := range diff {
		switch {
		case i == maxDiffFields:
			return append(parts, "…")
		case len(change.Old)+len(change.New) > maxValueBytes:
			parts = append(parts, change.Path)
		default:
			before := cmp.Or(string(change.Old), "-")
			after := cmp.Or(string(change.New), "-")
			parts = append(parts, change.Path+": "+before+" → "+after)
		}
	}
	return parts
}
