package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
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
