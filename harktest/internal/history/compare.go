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

// Rules describe the run that is compared.
type Rules struct {
	// Ignores reports whether a subject may differ. It is called with the name of
	// an object, and then with that name, a space and the path of a field.
	Ignores func(subject string) bool
	// LateStart is set if the controller may not have seen each state that the
	// steps have made. It returns the run in which the controller starts only
	// after a step, or nil.
	LateStart func(step int) *Run
	// SkipsStep says that the controller has had no time for one of the steps, and
	// has not only missed an event.
	SkipsStep bool
	// IsForeground says that an owner was deleted in the foreground. To create its
	// children again then races with the garbage collector, and loops if the
	// controller is the quicker one.
	IsForeground bool
}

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

// The values of Difference.Excuse.
const (
	byCount     = "the objects at the end are the same"
	byChoice    = "another value may be as good"
	byCluster   = "the simulated cluster writes it"
	byWording   = "it only tells how the status came about"
	byLateStart = "it depends on a state that the controller has not seen"
	ByChance    = "runs without a fault differ in it too"
)

// At returns the differences at a checkpoint, the most telling one first.
func (c Comparison) At(step int) []Difference {
	found := pair{c, c.runs[0], step}.differences()

	// A difference counts only if the run differs in it from every reference.
	for _, other := range c.runs[1:] {
		if len(found) == 0 {
			break
		}
		again := pair{c, other, step}.differences()
		for i, d := range found {
			if !slices.ContainsFunc(again, func(a Difference) bool { return a.Name() == d.Name() }) {
				found[i].Excuse = ByChance
			}
		}
	}
	return found
}

// pair is the run and one without a fault, at one checkpoint.
type pair struct {
	Comparison
	reference *view
	step      int
}

// differences returns the differences between the two runs, sorted and without
// duplicates.
func (p pair) differences() (found []Difference) {
	for _, id := range keysOfBoth(p.run.stateAt(p.step), p.reference.stateAt(p.step)) {
		got, want := p.run.groupAt(p.step, id), p.reference.groupAt(p.step, id)
		if !got.matters && !want.matters || p.rules.Ignores(id) {
			continue
		}

		if d := p.compareCounts(id, got, want); d.Text != "" {
			d.Object = id
			if name := cmp.Or(got.example, want.example); !strings.HasSuffix(id, "/"+name) {
				d.Text += ", for example " + name
			}
			found = append(found, d)
		}
		if len(got.objects) == len(want.objects) {
			found = append(found,
				p.compareFields(id, p.run.fieldsOf(got), p.reference.fieldsOf(want))...)
		}
	}

	// A controller with a schedule also writes late without a fault, so only a
	// clear excess makes it restless.
	if last := p.run.LateChanges(p.step); len(last) > 2*len(p.reference.LateChanges(p.step))+2 {
		found = append(found, p.Restless(last))
	}

	// The author of a controller can do nothing about what the cluster writes.
	found = slices.DeleteFunc(found, func(d Difference) bool {
		return d.Excuse == byCluster || p.rules.Ignores(d.subject())
	})

	slices.SortFunc(found, compareDifferences)
	return slices.CompactFunc(found, func(a, b Difference) bool {
		return a.Verdict == b.Verdict && a.subject() == b.subject()
	})
}

// keysOfBoth returns the sorted union of the keys of two maps.
func keysOfBoth[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// lateStart returns what the controller does if it sees only the final state. If
// the run has skipped no state, that is the reference, which excuses nothing.
func (p pair) lateStart() *view {
	if p.rules.LateStart == nil || p.rules.LateStart(p.step) == nil {
		return p.reference
	}
	return newView(p.rules.LateStart(p.step), p.words, p.keys)
}

// compareCounts compares how many objects of a group exist, were created and
// were deleted. The result has no Text if there is no difference. An object that
// is missing, left over or not replaced raises an alarm, unless a state that the
// controller has not seen explains it.
func (p pair) compareCounts(id string, got, want *group) Difference {
	have, wanted := len(got.objects), len(want.objects)
	exist := fmt.Sprintf("%d exist instead of %d", have, wanted)
	skipsStates := p.rules.LateStart != nil
	isReplaced := wanted > 0 && want.lastCreation == p.step && want.deleted > got.deleted

	switch {
	case have < wanted:
		lateLacksIt := len(p.lateStart().groupAt(p.step, id).objects) <= have
		return Difference{Verdict: Missing, Text: exist, Excuse: excuseIf(lateLacksIt, byLateStart)}
	case have > wanted:
		mayStay := !got.isOfUser || p.rules.SkipsStep
		lateHasIt := len(p.lateStart().groupAt(p.step, id).objects) >= have
		hasAnotherName := skipsStates && want.changes == nil &&
			p.run.stateAt(p.step).count(got.resource) <=
				p.reference.stateAt(p.step).count(got.resource)
		isExplained := mayStay && lateHasIt || hasAnotherName
		return Difference{Verdict: Surplus, Text: exist, Excuse: excuseIf(isExplained, byLateStart)}
	case isReplaced && got.lastCreation < p.step:
		// The count is right, but a pod that was not restarted, for example, still
		// runs with an old configuration.
		const text = "the old one is still there; " +
			"without the fault the controller deletes it, and a new one is created"
		return Difference{Verdict: Kept, Text: text, Excuse: excuseIf(skipsStates, byLateStart)}
	case got.created > want.created:
		text := fmt.Sprintf("the controller has created %d instead of %d", got.created, want.created)
		return Difference{
			Verdict: Surplus,
			Text:    text,
			Excuse:  excuseIf(!p.rules.IsForeground, byCount),
		}
	case got.deleted > want.deleted:
		text := fmt.Sprintf("the controller has deleted %d instead of %d", got.deleted, want.deleted)
		return Difference{Verdict: Surplus, Text: text, Excuse: byCount}
	}
	return Difference{}
}

func excuseIf(applies bool, excuse string) string {
	if applies {
		return excuse
	}
	return ""
}

// compareFields compares the fields of two groups of the same size.
func (p pair) compareFields(id string, got, want map[string][]string) (found []Difference) {
	for _, path := range keysOfBoth(got, want) {
		d := Difference{Verdict: Differs, Object: id, Path: path}
		isRandom := p.isRandom[d.subject()] && len(got[path]) == len(want[path])
		switch {
		case !isRandom && !slices.Equal(got[path], want[path]):
			if !p.rules.Ignores(d.subject()) {
				d.Path = cmp.Or(itemOnlyIn(got, want, path), itemOnlyIn(want, got, path), path)
				d.Text = showDifference(p.withoutSecrets(id, d.Path, got),
					p.withoutSecrets(id, d.Path, want), d.Path)
				d.Excuse = p.excuseOfField(id, path, d.Path)
			}
		case isRandom || slices.ContainsFunc(want[path], hasMask):
			d.Text, d.Excuse = p.compareMasked(id, path)
		}

		if d.Text == "" {
			continue
		}
		if id == outsideID {
			// Outside of the cluster, a secret token may be a key, and thus part of
			// the path.
			d.Path = p.HideSecrets(d.Path)
		}
		found = append(found, d)
	}
	return found
}

var (
	// alarmingPath matches the fields in which a different value is not just
	// another valid choice.
	alarmingPath = regexp.MustCompile(`^(status\.|metadata\.finalizers|metadata\.deletionTimestamp)`)
	// recordPath matches the fields in which controllers keep records of earlier
	// states.
	recordPath = regexp.MustCompile(`^status\.|(^|\.)metadata\.(annotations|labels)\.`)
)

// excuseOfField returns why a field with a different value is only a note, or ""
// if it raises an alarm. It can raise one if the user has set it, if it is in
// the status, the finalizers or the state outside of the cluster, or if an
// update was lost.
//
// item equals path, unless the field is in a list item that only one of the runs
// has. It is then the path of that item.
func (p pair) excuseOfField(id, path, item string) string {
	got, want := p.run.valuesAt(p.step, id, path), p.reference.valuesAt(p.step, id, path)
	writer := p.reference.lastWrite(p.step, id, path).Author
	isLostUpdate := p.reference.hasHad(p.step, id, path, got)
	isMessage := strings.Contains(item, "conditions[") && strings.HasSuffix(item, "].message")
	switch {
	case writer == service.User:
		return ""
	case writer == service.Cluster && p.run.lastWrite(p.step, id, path).Author == service.Cluster:
		return byCluster
	case id != outsideID && !alarmingPath.MatchString(path) && !isLostUpdate:
		return byChoice
	case isMessage, p.run.hasEnded(p.step, id, item), p.reference.hasEnded(p.step, id, item):
		return byWording
	}

	// The field may be a record of a state that the controller has missed. Take
	// the steps "create v1, upgrade to v2, upgrade to v3". A count of upgrades in
	// the status is 2 in the reference, but 0 after a late start, so a different
	// count is excused. The version is v3 in both, so a different version is not.
	late := p.lateStart().valuesAt(p.step, id, path)
	isRequested := p.reference.isRequested(p.reference.lastWrite(p.step, id, path).Step, want)
	mayOutliveOwner := slices.ContainsFunc(p.run.Changes, func(c Change) bool {
		return c.Step <= p.step && c.IsDeletionByUser()
	})
	isLeftover := late == nil && (got == nil || mayOutliveOwner)
	mayBeRecord := isLeftover || recordPath.MatchString(path) || !isRequested
	return excuseIf(mayBeRecord && !slices.Equal(late, want), byLateStart)
}

// hasEnded reports whether an item is a condition that was True and is False
// now, such as Progressing. That says the same as no condition.
func (v *view) hasEnded(step int, id, item string) bool {
	status := item + ".status"
	return slices.Equal(v.valuesAt(step, id, status), []string{`"False"`}) &&
		v.hasHad(step, id, status, []string{`"True"`})
}

// hasMask reports whether a value has one of the placeholders that textCleaner
// writes for times, UIDs and random names.
func hasMask(value string) bool {
	return strings.Contains(value, "TIME") || strings.Contains(value, "UID") ||
		strings.Contains(value, "*")
}

// compareMasked compares a time or a random value. The values themselves differ
// in any two runs, so it compares who has written the field, whether the step
// has changed it, and whether its copies match. The text is "" if all that
// agrees.
func (p pair) compareMasked(id, path string) (text, excuse string) {
	run, reference := p.run.verbatim, p.reference.verbatim
	got, want := run.valuesAt(p.step, id, path), reference.valuesAt(p.step, id, path)
	writer := reference.lastWrite(p.step, id, path).Author
	_, hasPrevious := run.Checkpoints[p.step-1]
	isRewritten := hasPrevious && !slices.Equal(want, reference.valuesAt(p.step-1, id, path))
	isKept := !hasPrevious || slices.Equal(got, run.valuesAt(p.step-1, id, path))

	switch {
	case got == nil, writer == service.Cluster:
		return "", ""
	case writer == service.User && run.lastWrite(p.step, id, path).Author == service.Controller:
		return "the controller has replaced the value that a step has set", ""
	case isRewritten && isKept:
		return "it keeps its old value; without the fault the step changes it",
			excuseIf(strings.Contains(path, "conditions["), byWording)
	}

	if other := p.brokenCopy(id, path); other != "" {
		return "its copy in " + other + " differs; without the fault they agree", ""
	}
	if !isRewritten && !isKept {
		return "it has a new value; without the fault the step leaves it alone", byChoice
	}
	return "", ""
}

// brokenCopy returns a field that contains a copy of the given field's random
// value in the reference, but not in the run. An example is a connection string
// that lacks the current generated password. It returns "" if there is none.
func (p pair) brokenCopy(id, path string) (subject string) {
	textIn := func(v *view, id, path string) string {
		return strings.Trim(strings.Join(v.verbatim.valuesAt(p.step, id, path), ","), `"`)
	}
	got, want := textIn(p.run, id, path), textIn(p.reference, id, path)
	if !p.isRandom[id+" "+path] || len(want) < minUniqueLength {
		return ""
	}

	for _, subject := range slices.Sorted(maps.Keys(p.isRandom)) {
		otherID, otherPath, _ := strings.Cut(subject, " ")
		other := textIn(p.run, otherID, otherPath)
		isCopy := strings.Contains(textIn(p.reference, otherID, otherPath), want)
		if isCopy && other != "" && !strings.Contains(other, got) {
			return subject
		}
	}
	return ""
}

// minUniqueLength is the length from which two random values are not equal by chance.
const minUniqueLength = 8

// Restless returns the difference for the last changes of a controller that does
// not come to rest. changes must not be empty.
func (c Comparison) Restless(changes []Change) Difference {
	counts := map[string]int{}
	for i := range changes {
		counts[c.words.idOf(&changes[i])]++
	}

	// Of the objects with at least half as many changes as the busiest one, take
	// the first by name. That way the choice does not depend on small differences.
	most := slices.Max(slices.Collect(maps.Values(counts)))
	maps.DeleteFunc(counts, func(_ string, n int) bool { return 2*n < most })
	id := slices.Min(slices.Collect(maps.Keys(counts)))

	last := changes[len(changes)-1]
	text := fmt.Sprintf("the controller keeps writing: %d changes in %v; the last one: %s",
		len(changes), last.At-changes[0].At, c.describe(c.run, &last))
	return Difference{Verdict: Restless, Object: id, Text: text}
}
