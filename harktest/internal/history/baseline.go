package history

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/gocampus/hark/harktest/internal/service"
)

// Difference is one way in which a run differs from those without a fault.
type Difference struct {
	Verdict Verdict
	Object  string // a canonical name, such as "pods/default/web-*"
	Path    string // of a field, if the Verdict is Differs
	Text    string // says what was found, and what was expected

	isOfUser bool // it is about the number of objects, and the user has created one of them
}

// Verdict is the sort of a Difference. The first ones say most about the cause.
type Verdict uint8

// The verdicts.
const (
	Surplus  Verdict = iota // more objects exist, or were created or deleted
	Restless                // the controller keeps changing an object
	Missing                 // fewer objects exist
	Kept                    // an object was not replaced
	Differs                 // a field has another value
)

// Name returns the same text for the same difference in any run, such as "missing secrets/default/tls".
// The names of surplus objects lose their hashes and counters, since one defect makes objects with many of them.
func (d Difference) Name() string {
	if d.Verdict == Surplus {
		d.Object = numberedSuffix.ReplaceAllString(d.Object, "-*")
	}
	return []string{"surplus", "restless", "missing", "kept", "differs"}[d.Verdict] + " " + d.subject()
}

// Sort returns the same text for objects that one piece of code probably writes: those of a kind that have the same name in any
// namespace, or any generated name.
func (d Difference) Sort() string {
	resource, _, _ := strings.Cut(d.Object, "/")
	if strings.HasSuffix(d.Object, "*") {
		return resource + "/*"
	}
	return resource + "/" + d.Object[strings.LastIndex(d.Object, "/")+1:]
}

// numberedSuffix matches the last parts of a name that have a digit, or are generated.
var numberedSuffix = regexp.MustCompile(`(-[a-z]*[0-9*][a-z0-9]*)+$`)

func (d Difference) subject() string { return strings.TrimSpace(d.Object + " " + d.Path) }

// compareDifferences puts causes before their effects, as far as that can be guessed: children follow from the object
// of the user, a status follows from the rest, and a time says least.
func compareDifferences(a, b Difference) int {
	rank := func(d Difference) int {
		switch {
		case strings.HasSuffix(d.Path, "Time"):
			return 2*int(Differs+1) + 1
		case strings.HasPrefix(d.Path, "status"):
			return 2 * int(Differs+1)
		case d.isOfUser:
			return 2*int(d.Verdict) - 1
		}
		return 2 * int(d.Verdict)
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Object, b.Object), cmp.Compare(a.Path, b.Path))
}

// Rules say what to leave out of a comparison.
type Rules struct {
	// Ignores gets the name of an object, and then that name with a space and the path of a field. It may be nil.
	Ignores func(subject string) bool
	// IgnoredResources are not compared at all.
	IgnoredResources []string
	// SkipsStates says that the controller may not have seen each state that the steps have made.
	SkipsStates bool
	// SkipsStep says that it has had no time for one of the steps. It then need not delete an object of the user, unless it does so
	// after a late start. It must do that if it has only missed an event.
	SkipsStep bool
	// LateStarts has runs in which the controller has started only after a step, by that step. What such a run has differently is
	// a record of earlier states, which a controller that has skipped one of them may lack. It may be nil.
	LateStarts map[int]*Run
	// CountsOrphans counts the objects that were created for an owner that is gone or terminating. With a cache that lags or a
	// cleanup that is retried, no controller can avoid them. Those that stay are a difference in any case.
	CountsOrphans bool
	// AllowsBriefSurplus does not count the objects that are gone again.
	AllowsBriefSurplus bool
}

func (r Rules) ignores(subject string) bool {
	resource, _, _ := strings.Cut(subject, "/")
	return slices.Contains(r.IgnoredResources, resource) || r.Ignores != nil && r.Ignores(subject)
}

// Baseline has some runs without a fault, which all have the same checkpoints. It is for one goroutine.
type Baseline struct {
	runs  []*view
	words vocabulary
	keys  outsideKeys
	// isRandom has the fields, as subjects, that have another value in each run.
	isRandom map[string]bool
}

// NewBaseline returns the baseline of two runs or more. They should differ in their times and resourceVersions, so that the
// fields which are derived from these are found.
func NewBaseline(runs ...*Run) *Baseline {
	words := vocabularyOf(runs)
	return (&Baseline{words: words, keys: outsideKeysOf(runs, words), isRandom: map[string]bool{}}).With(runs...)
}

// With returns the baseline of other runs of the same controller. It keeps what b has learned about names and fields.
func (b *Baseline) With(runs ...*Run) *Baseline {
	next := &Baseline{words: b.words, keys: b.keys, isRandom: maps.Clone(b.isRandom)}
	for _, r := range runs {
		next.runs = append(next.runs, newView(r, b.words, b.keys))
	}
	for step := range runs[0].Checkpoints {
		next.findRandomFields(step)
	}
	return next
}

func (b *Baseline) findRandomFields(step int) {
	for id, g := range b.runs[0].stateAt(step) {
		if !g.matters {
			continue
		}
		for path := range b.runs[0].fieldsOf(g) {
			distinct := map[string]bool{}
			for _, r := range b.runs {
				if other := r.stateAt(step)[id]; other != nil && r.fieldsOf(other)[path] != nil {
					distinct[strings.Join(withSortedItems(r.fieldsOf(other)[path]), ",")] = true
				}
			}
			if len(distinct) == len(b.runs) {
				b.isRandom[id+" "+path] = true
			}
		}
	}
}

// NeverReady returns the conditions Ready and Available of the user's objects that are not True at any checkpoint.
func (b *Baseline) NeverReady() []string {
	run := b.runs[0]
	wasTrue := map[string]bool{}
	for step := range run.Checkpoints {
		for id, g := range run.stateAt(step) {
			for _, condition := range []string{"status.conditions[Ready]", "status.conditions[Available]"} {
				if status := run.fieldsOf(g)[condition+".status"]; g.isOfUser && g.hasOwnStatus && status != nil {
					wasTrue[id+" "+condition] = wasTrue[id+" "+condition] || slices.Contains(status, `"True"`)
				}
			}
		}
	}
	maps.DeleteFunc(wasTrue, func(_ string, was bool) bool { return was })
	return slices.Sorted(maps.Keys(wasTrue))
}

// Changes returns the number of changes in a run.
func (b *Baseline) Changes() int { return len(b.runs[0].Changes) }

// IsStableName reports whether a name has no random part.
func (b *Baseline) IsStableName(name string) bool { return b.words.canonical(name) == name }

// Comparison compares one run with a Baseline.
type Comparison struct {
	*Baseline
	run   *view
	rules Rules
}

// Compare returns the comparison of a run.
func (b *Baseline) Compare(r *Run, rules Rules) Comparison {
	return Comparison{b, newView(r, b.words, b.keys), rules}
}

// At returns the differences at a checkpoint that the run has from every run of the baseline, the most telling one first.
func (c Comparison) At(step int) []Difference {
	found := c.between(c.run, c.runs[0], step)
	for _, other := range c.runs[1:] {
		if len(found) == 0 {
			break
		}
		again := c.between(c.run, other, step)
		found = slices.DeleteFunc(found, func(d Difference) bool {
			return !slices.ContainsFunc(again, func(a Difference) bool { return a.Name() == d.Name() })
		})
	}
	return found
}

// Inconsistency returns the differences between two runs of the baseline at a checkpoint, and the comparison of one of them
// with the other. There are none if the controller does the same each time.
func (b *Baseline) Inconsistency(step int, rules Rules) ([]Difference, Comparison) {
	for _, r := range b.runs[1:] {
		for _, pair := range [][]*view{{r, b.runs[0]}, {b.runs[0], r}} {
			c := Comparison{&Baseline{runs: pair[1:], words: b.words, keys: b.keys, isRandom: b.isRandom}, pair[0], rules}
			if found := c.At(step); len(found) > 0 {
				return found, c
			}
		}
	}
	return nil, Comparison{}
}

// between returns the differences of a run from one without a fault.
func (c Comparison) between(run, reference *view, step int) (found []Difference) {
	got, want := run.stateAt(step), reference.stateAt(step)
	late, lateState := reference, want // so nothing counts as a record
	if r := c.rules.LateStarts[step]; r != nil {
		late = newView(r, c.words, c.keys)
		lateState = late.stateAt(step)
	}
	ids := slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(want))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		g, w := cmp.Or(got[id], &group{}), cmp.Or(want[id], &group{})
		if !g.matters && !w.matters || c.rules.ignores(id) {
			continue
		}
		l := cmp.Or(lateState[id], &group{})
		have, wanted, afterLateStart := len(g.objects), len(w.objects), len(l.objects)
		isRecordMissing := afterLateStart <= have && have < wanted
		mayStay := !g.isOfUser || c.rules.SkipsStep
		isMadeInstead := wanted < have && have <= afterLateStart && mayStay
		if isRecordMissing || isMadeInstead {
			continue // their number depends on the earlier states
		}
		isHistory := c.rules.SkipsStates && slices.Contains(keepsHistory, g.resource)
		if isHistory && len(w.objects) == 0 && got.count(g.resource) <= want.count(g.resource) {
			continue // its name has a number, which counts the states that the controller has seen
		}
		first := len(found)
		if d, differs := c.compareCounts(g, w, step); differs {
			d.Object = id
			d.isOfUser = g.isOfUser
			if name := cmp.Or(g.example, w.example); !strings.HasSuffix(id, "/"+name) {
				d.Text += ", for example " + name
			}
			found = append(found, d)
		}
		if have == wanted {
			differences := c.compareFields(id, run, g, reference, w, late.fieldsOf(l))
			isRecord := func(d Difference) bool { return c.isRecord(run, reference, d, step) }
			found = append(found, slices.DeleteFunc(differences, isRecord)...)
		}
		if first < len(found) && isOfOthersAlone(g, w) {
			found[first].Text += " (only Scenario.Others writes it)"
		}
	}
	if last := run.LateChanges(step); len(last) > 2*len(reference.LateChanges(step))+2 {
		if d := c.Restless(last); !c.rules.ignores(d.Object) {
			found = append(found, d)
		}
	}
	slices.SortFunc(found, compareDifferences)
	return found
}

func isOfOthersAlone(a, b *group) bool {
	hasAuthor := func(author service.Author) bool { return a.authors[author] || b.authors[author] }
	return hasAuthor(service.Others) && !hasAuthor(service.Controller) && !hasAuthor(service.User)
}

// Restless returns the difference for the last changes of a controller that does not come to rest. There must be one at least.
func (c Comparison) Restless(changes []Change) Difference {
	counts := map[string]int{}
	for i := range changes {
		counts[c.words.idOf(&changes[i])]++
	}
	most := slices.Max(slices.Collect(maps.Values(counts)))
	maps.DeleteFunc(counts, func(_ string, n int) bool { return 2*n < most }) // so the choice does not depend on small differences
	id := slices.Min(slices.Collect(maps.Keys(counts)))
	last := changes[len(changes)-1]
	text := fmt.Sprintf("the controller keeps writing: %d changes in %v; the last one: %s", len(changes), last.At-changes[0].At, c.run.describe(&last))
	return Difference{Verdict: Restless, Object: id, Text: text}
}

// Runaway is like Restless for a run that was stopped. A loop that creates objects is a Surplus, as it is if it ends just in time.
func (c Comparison) Runaway(changes []Change) Difference {
	d := c.Restless(changes)
	if c.run.creations(d.Object) > c.runs[0].creations(d.Object)+1 {
		d.Verdict = Surplus
	}
	return d
}

// creations returns how many objects with a canonical name the controller has created in the whole run.
func (v *view) creations(id string) (n int) {
	for i := range v.Changes {
		if c := &v.Changes[i]; c.Author == service.Controller && c.Old == nil && v.words.idOf(c) == id {
			n++
		}
	}
	return n
}

// keepsHistory has the resources whose objects stand for earlier states of others.
var keepsHistory = []string{"controllerrevisions.apps", "replicasets.apps"}

func (c Comparison) compareCounts(got, want *group, step int) (d Difference, differs bool) {
	created := func(g *group) int {
		if c.rules.CountsOrphans {
			return g.created
		}
		return g.created - g.orphaned - g.remade
	}
	have, wanted := len(got.objects), len(want.objects)
	// A controller that has missed a state may take another way to the same end, on which it needs other objects for a while.
	countsCreations := !c.rules.SkipsStates && !c.rules.AllowsBriefSurplus
	countsDeletions := (!c.rules.SkipsStates || wanted > 0) && !c.rules.AllowsBriefSurplus
	// A pod that was not restarted may look like a new one, but it runs with an old configuration.
	isReplaced := wanted > 0 && want.lastCreation == step && want.deleted > got.deleted
	switch {
	case have > wanted:
		return Difference{Verdict: Surplus, Text: fmt.Sprintf("%d exist instead of %d", have, wanted)}, true
	case have < wanted:
		return Difference{Verdict: Missing, Text: fmt.Sprintf("%d exist instead of %d", have, wanted)}, true
	case countsCreations && created(got) > want.created && got.removed > want.removed:
		return Difference{Verdict: Surplus, Text: fmt.Sprintf("the controller has created %d instead of %d", got.created, want.created)}, true
	case countsDeletions && got.deleted > want.deleted && got.removed-got.orphaned-got.remade > want.removed:
		return Difference{Verdict: Surplus, Text: fmt.Sprintf("the controller has deleted %d instead of %d", got.deleted, want.deleted)}, true
	case isReplaced && got.lastCreation < step && !c.rules.SkipsStates:
		return Difference{Verdict: Kept, Text: "the old one is still there; without the fault the controller deletes it, and a new one is created"}, true
	}
	return d, false
}

// recordPath matches the fields in which controllers usually keep records.
var recordPath = regexp.MustCompile(`^status\.|(^|\.)metadata\.(annotations|labels)\.|^revision$`)

// compareFields compares two groups of the same size. late has the fields after a late start.
func (c Comparison) compareFields(id string, run *view, g *group, reference *view, w *group, late map[string][]string) (found []Difference) {
	got, want := run.fieldsOf(g), reference.fieldsOf(w)
	statusFollows := (g.hasClusterStatus || w.hasClusterStatus) && !g.hasOwnStatus && !w.hasOwnStatus
	isExplainedByLateStart := func(path string) bool {
		isAbsentInBoth := got[path] == nil && late[path] == nil
		mayDependOnHistory := recordPath.MatchString(path) || isAbsentInBoth
		return mayDependOnHistory && !areAlike(late[path], want[path])
	}
	compare := func(path string) {
		d := Difference{Verdict: Differs, Object: id, Path: path}
		switch {
		case areAlike(got[path], want[path]):
		case c.isRandom[d.subject()] && len(got[path]) == len(want[path]):
		case isTime(want[path]) && len(got[path]) == len(want[path]):
		case strings.Contains(path, "conditions[") && strings.HasSuffix(path, "].message"): // it is for people, and often tells the history
		case strings.HasSuffix(id, "*") && strings.HasPrefix(path, "metadata.") && reference.haveHad(w, path, got[path]):
			// Another one of several equal siblings was deleted.
		case statusFollows && strings.HasPrefix(path, "status."):
		case isExplainedByLateStart(path):
		case c.rules.ignores(d.subject()):
		default:
			extra, lacking := itemOnlyIn(got, want, path), itemOnlyIn(want, got, path)
			d.Path = cmp.Or(extra, lacking, path)
			d.Text = showDifference(got, want, d.Path)
			if !slices.Contains(found, d) && !run.hasEnded(g, extra) && !reference.hasEnded(w, lacking) {
				found = append(found, d)
			}
		}
	}
	for path := range got {
		compare(path)
	}
	for path := range want {
		if got[path] == nil {
			compare(path)
		}
	}
	return found
}

func isTime(values []string) bool { return slices.Equal(values, []string{`"TIME"`}) }

// itemOnlyIn returns the path of the outermost item of a list that contains a field, and of which others has no field. It
// returns "" if there is none.
func itemOnlyIn(fields, others map[string][]string, path string) string {
	if fields[path] == nil {
		return ""
	}
	paths := slices.Collect(maps.Keys(others))
	for i := range len(path) {
		item := path[:i+1]
		if path[i] == ']' && !slices.ContainsFunc(paths, func(other string) bool { return strings.HasPrefix(other, item) }) {
			return item
		}
	}
	return ""
}

// maxShown bounds the characters of a value in a report.
const maxShown = 100

func showValues(values []string) string {
	text := []rune(strings.Join(values, ", "))
	switch {
	case len(values) == 0:
		return "nothing"
	case len(text) > maxShown:
		return string(text[:maxShown]) + "…"
	}
	return string(text)
}

// showDifference returns the text of a Difference in a field or item. Long values are shown from shortly before they differ.
func showDifference(got, want map[string][]string, path string) string {
	a, b := []rune(strings.Join(got[path], ", ")), []rune(strings.Join(want[path], ", "))
	common := 0
	for common < min(len(a), len(b)) && a[common] == b[common] {
		common++
	}
	const lead = maxShown / 4 // equal characters before the difference
	if common <= maxShown-lead {
		return fmt.Sprintf("%s instead of %s", showItem(got, path), showItem(want, path))
	}
	from := common - lead
	return fmt.Sprintf("…%s instead of …%s", showValues([]string{string(a[from:])}), showValues([]string{string(b[from:])}))
}

// showItem returns the values of a field, or else the fields of the item of a list that has this path.
func showItem(fields map[string][]string, item string) string {
	if fields[item] != nil || !strings.HasSuffix(item, "]") {
		return showValues(fields[item])
	}
	var shown []string
	for _, path := range slices.Sorted(maps.Keys(fields)) {
		if below, isBelow := strings.CutPrefix(path, item); isBelow {
			shown = append(shown, strings.TrimPrefix(below, ".")+"="+showValues(fields[path]))
		}
	}
	switch {
	case len(shown) == 0:
		return "nothing"
	case len(shown) > maxShownItemFields:
		shown = append(shown[:maxShownItemFields], "…")
	}
	return "{" + strings.Join(shown, ", ") + "}"
}

// maxShownItemFields is enough for a condition.
const maxShownItemFields = 5

// String returns a line for a report.
func (d Difference) String() string { return d.subject() + ": " + d.Text }
