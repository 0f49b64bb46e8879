package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Comparison compares one run with the references: the runs without a fault
// in a Baseline. Objects are compared in groups that share a canonical name,
// such as "pods/default/web-*": first by their number, and then by their
// fields. A difference that may be harmless is returned with an excuse.
type Comparison struct {
	*Baseline
	run   *view
	rules Rules
}

// Rules say what a Comparison must know about the scenario and the fault.
type Rules struct {
	// Ignores reports whether a subject may differ. A subject is the name of an
	// object, or that name followed by a space and the path of a field. At calls
	// Ignores, so it may be nil only if At is not used.
	Ignores func(subject string) bool
	// LateStart is set if the fault may have hidden an intermediate state from the
	// controller. It returns a run in which the controller starts only after the
	// step, or nil. That run shows what follows from the final state alone, which
	// is all that can be demanded in this case.
	LateStart func(step int) *Run
	// SkipsStep says that the controller missed a whole step, rather than just
	// some events.
	SkipsStep bool
	// IsForeground says that an owner was deleted in the foreground. Creating its
	// children again then races with the garbage collector, and loops if the
	// controller is the quicker one.
	IsForeground bool
}

// Compare returns the comparison of a run.
func (b *Baseline) Compare(r *Run, rules Rules) Comparison {
	return Comparison{Baseline: b, run: newView(r, b.words, b.keys), rules: rules}
}

// At returns the differences from the first reference at the checkpoint of a
// step, the most telling one first. A difference that another reference does
// not confirm has the excuse ByChance.
func (c Comparison) At(step int) []Difference {
	found := pair{Comparison: c, reference: c.runs[0], step: step}.differences()

	// A difference counts only if the run differs in it from every reference.
	for _, other := range c.runs[1:] {
		if len(found) == 0 {
			break
		}
		again := pair{Comparison: c, reference: other, step: step}.differences()
		for i, d := range found {
			if !slices.ContainsFunc(again, func(a Difference) bool { return a.Name() == d.Name() }) {
				found[i].Excuse = ByChance
			}
		}
	}
	return found
}

// pair compares the run with one reference at one checkpoint. In its methods,
// got belongs to the run, and want to the reference.
type pair struct {
	Comparison
	reference *view
	step      int
}

// differences returns the differences between the two runs, sorted and without
// duplicates.
func (p pair) differences() (found []Difference) {
	for _, id := range keysOfBoth(p.run.stateAt(p.step), p.reference.stateAt(p.step)) {
		found = append(found, p.compareGroup(id)...)
	}

	// A controller with a schedule also writes late without a fault, so only a
	// clear excess makes it restless.
	tolerated := 2*len(p.reference.LateChanges(p.step)) + 2
	if late := p.run.LateChanges(p.step); len(late) > tolerated {
		found = append(found, p.Restless(late))
	}

	// The author of a controller can do nothing about what the cluster writes.
	found = slices.DeleteFunc(found, func(d Difference) bool {
		return d.Excuse == byCluster || p.rules.Ignores(d.subject())
	})

	// The fields of a list item that only one run has all yield the same
	// difference. One without an excuse sorts first, and so is the one that is
	// kept.
	slices.SortFunc(found, compareDifferences)
	return slices.CompactFunc(found, func(a, b Difference) bool {
		return a.Verdict == b.Verdict && a.subject() == b.subject()
	})
}

// compareGroup compares the objects with the canonical name id.
func (p pair) compareGroup(id string) (found []Difference) {
	got, want := p.run.groupAt(p.step, id), p.reference.groupAt(p.step, id)
	isCompared := got.isCompared || want.isCompared
	if !isCompared || p.rules.Ignores(id) {
		return nil
	}

	if d := p.compareCounts(id, got, want); d.Text != "" {
		d.Object = id
		if name := cmp.Or(got.example, want.example); !strings.HasSuffix(id, "/"+name) {
			d.Text += ", for example " + name
		}
		found = append(found, d)
	}

	// With a different number of objects, every field would differ.
	if len(got.objects) == len(want.objects) {
		fields := p.compareFields(id, p.run.fieldsOf(got), p.reference.fieldsOf(want))
		found = append(found, fields...)
	}
	return found
}

// keysOfBoth returns the sorted union of the keys of two maps.
func keysOfBoth[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// lateStart returns the run in which the controller sees only the final state:
// see Rules.LateStart. If the fault hides no state, or if that run failed, it
// returns the reference instead. A difference from the reference is then also
// one from the late start, so nothing is excused on that account.
func (p pair) lateStart() *view {
	if p.rules.LateStart == nil || p.rules.LateStart(p.step) == nil {
		return p.reference
	}
	return newView(p.rules.LateStart(p.step), p.words, p.keys)
}

// compareCounts compares how many objects of a group exist, were created and
// were deleted. The result has no Text if there is no difference. An object
// that is missing, left over or not replaced gets no excuse, and so can fail
// the test, unless a state that the controller has not seen explains it.
func (p pair) compareCounts(id string, got, want *group) Difference {
	have, wanted := len(got.objects), len(want.objects)
	counts := fmt.Sprintf("%d exist instead of %d", have, wanted)
	hidesStates := p.rules.LateStart != nil

	// The reference has replaced an object if one was created in this step, and
	// its controller has deleted more of them than that of the run.
	referenceReplaces := wanted > 0 && want.lastCreation == p.step && want.deleted > got.deleted

	switch {
	case have < wanted:
		lateLacksIt := len(p.lateStart().groupAt(p.step, id).objects) <= have
		return Difference{Verdict: Missing, Text: counts, Excuse: excuseIf(lateLacksIt, byLateStart)}
	case have > wanted:
		return Difference{Verdict: Surplus, Text: counts, Excuse: p.excuseOfSurplus(id, got, want)}
	case referenceReplaces && got.lastCreation < p.step:
		// The count is right, but a pod that was not restarted, for example, still
		// runs with an old configuration.
		const text = "the old one is still there; " +
			"without the fault the controller deletes it, and a new one is created"
		return Difference{Verdict: Kept, Text: text, Excuse: excuseIf(hidesStates, byLateStart)}
	case got.created > want.created:
		// The extra objects are gone again, which is normally harmless. During a
		// foreground deletion, it shows that the controller recreates the children
		// that the garbage collector is deleting.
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

// excuseOfSurplus returns why the run may have more objects in a group than the
// reference, or "".
func (p pair) excuseOfSurplus(id string, got, want *group) string {
	// Surplus objects are excused if a controller that starts late leaves them
	// too. Objects of the user are a special case: the late controller may leave
	// one only because it missed the whole step in which it would have deleted
	// it. That excuses a run that missed a whole step too, but not a run that
	// merely lost some events.
	mayStay := !got.isCreatedByUser || p.rules.SkipsStep
	lateHasThem := len(p.lateStart().groupAt(p.step, id).objects) >= len(got.objects)
	if mayStay && lateHasThem {
		return byLateStart
	}

	// After a missed state, an object may merely have a different name. That is
	// assumed if the name never occurs in the reference, and if the run has no
	// more objects of the resource in total.
	hidesStates := p.rules.LateStart != nil
	isNewName := want.changes == nil
	if !hidesStates || !isNewName {
		return ""
	}
	gotTotal := p.run.stateAt(p.step).count(got.resource)
	wantTotal := p.reference.stateAt(p.step).count(got.resource)
	return excuseIf(gotTotal <= wantTotal, byLateStart)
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
