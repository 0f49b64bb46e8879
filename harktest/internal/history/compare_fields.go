package history

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file compares the fields of objects at the end of a step: got in the run
// with a fault, and want in the reference, a run without one. A field is
// identified by id, the canonical name of its objects, and by its path, as in
// "pods/default/web-*" and "spec.nodeName".
//
// Not every difference is a defect, since two objects may well swap their
// ports. One that may be harmless gets an excuse, and is only logged as a note.
// One without an excuse raises an alarm, which fails the test.

// compareFields compares the fields of two groups of the same size.
func (p pair) compareFields(id string, got, want fieldValues) (found []Difference) {
	for _, path := range keysOfBoth(got, want) {
		d := Difference{Verdict: Differs, Object: id, Path: path}

		// A random field may have any value, but must be present as often as in the
		// reference. Otherwise it is compared like any other field.
		isRandom := p.isRandom[d.subject()] && len(got[path]) == len(want[path])
		switch {
		case !isRandom && !slices.Equal(got[path], want[path]):
			if p.rules.Ignores(d.subject()) {
				continue
			}
			d = p.differenceInValue(id, path, got, want)
		case isRandom || slices.ContainsFunc(want[path], hasMask):
			// The values say nothing here: random ones always differ, and placeholders
			// are equal even if the times or UIDs behind them are wrong.
			d.Text, d.Excuse = p.compareMasked(id, path)
		}

		if d.Text == "" {
			continue // the field agrees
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

// differenceInValue returns the Difference for a field whose values differ.
func (p pair) differenceInValue(id, path string, got, want fieldValues) Difference {
	item := cmp.Or(itemOnlyIn(got, want, path), itemOnlyIn(want, got, path), path)
	shownGot := p.withoutSecrets(id, item, got)
	shownWant := p.withoutSecrets(id, item, want)
	return Difference{
		Verdict: Differs,
		Object:  id,
		Path:    item,
		Text:    showDifference(shownGot, shownWant, item),
		Excuse:  p.excuseOfField(id, path, item),
	}
}

// itemOnlyIn returns the path of the outermost list item that contains the field
// at path, and that is missing from others. It returns "" if there is none. For
// example, it returns "status.conditions[Ready]" for
// "status.conditions[Ready].reason" if others lacks that condition. A report
// then has one line for the item, rather than one for each of its fields.
func itemOnlyIn(fields, others fieldValues, path string) string {
	if fields[path] == nil {
		return ""
	}

	paths := slices.Collect(maps.Keys(others))
	for i := range len(path) {
		item := path[:i+1]
		isInItem := func(other string) bool { return strings.HasPrefix(other, item) }
		if path[i] == ']' && !slices.ContainsFunc(paths, isInItem) {
			return item
		}
	}
	return ""
}

var (
	// alarmingPath matches the fields in which a different value is not just
	// another valid choice.
	alarmingPath = regexp.MustCompile(`^(status\.|metadata\.finalizers|metadata\.deletionTimestamp)`)
	// recordPath matches the fields in which controllers keep records of earlier
	// states.
	recordPath = regexp.MustCompile(`^status\.|(^|\.)metadata\.(annotations|labels)\.`)
)

// excuseOfField returns why a field with a different value is only a note, or
// "" if it raises an alarm. A field that the user wrote last always raises one.
// Other fields can raise one only if an update was lost, or if they are in the
// status, the finalizers, the deletionTimestamp or the state outside of the
// cluster.
//
// item equals path, unless the field is in a list item that only one of the runs
// has. It is then the path of that item.
func (p pair) excuseOfField(id, path, item string) string {
	got := p.run.valuesAt(p.step, id, path)
	writer := p.reference.lastWrite(p.step, id, path).Author

	// If the run is left with a value that the reference had earlier and has since
	// replaced, the update that replaces it was lost.
	isLostUpdate := p.reference.hadValues(p.step, id, path, got)
	mustAgree := id == outsideID || alarmingPath.MatchString(path)
	isMessage := strings.Contains(item, "conditions[") && strings.HasSuffix(item, "].message")

	switch {
	case writer == service.User:
		// Without the fault, the user's value stays, so it must stay here too.
		return ""
	case writer == service.Cluster && p.run.lastWrite(p.step, id, path).Author == service.Cluster:
		return byCluster
	case !mustAgree && !isLostUpdate:
		return byChoice
	case isMessage, p.run.hasEnded(p.step, id, item), p.reference.hasEnded(p.step, id, item):
		// A message, or a condition that has ended, only tells of the way to a state.
		return byWording
	}
	return excuseIf(p.dependsOnMissedState(id, path), byLateStart)
}

// dependsOnMissedState reports whether a field may differ because the controller
// did not see an intermediate state. To find out, it consults a run in which the
// controller starts late, and sees only the final state.
//
// Take the steps "create v1, upgrade to v2, upgrade to v3". A count of upgrades
// in the status is 2 in the reference, but 0 after a late start, so a different
// count is excused. The version is v3 in both, so a different version is not.
func (p pair) dependsOnMissedState(id, path string) bool {
	got := p.run.valuesAt(p.step, id, path)
	want := p.reference.valuesAt(p.step, id, path)
	late := p.lateStart().valuesAt(p.step, id, path)
	if slices.Equal(late, want) {
		return false
	}

	// A field that is absent after a late start stems from an earlier state. The
	// run may lack the field because it missed that state. If the user has
	// deleted an object, the run may also still have the field, as a leftover of
	// that object. Fields that record earlier states (recordPath) may differ in
	// any case.
	mayOutliveOwner := slices.ContainsFunc(p.run.Changes, func(c Change) bool {
		return c.Step <= p.step && c.IsDeletionByUser()
	})
	isLeftover := late == nil && (got == nil || mayOutliveOwner)
	if isLeftover || recordPath.MatchString(path) {
		return true
	}

	// In any other field, a value that the user asked for must still arrive. A
	// value counts as asked for if the user wrote the same one, to any field, in
	// the step in which the reference got it.
	writtenIn := p.reference.lastWrite(p.step, id, path).Step
	return !p.reference.isSetByUser(writtenIn, want)
}

// hasEnded reports whether an item is a condition that was True and is False
// now, such as Progressing. That says the same as no condition.
func (v *view) hasEnded(step int, id, item string) bool {
	status := item + ".status"
	return slices.Equal(v.valuesAt(step, id, status), []string{`"False"`}) &&
		v.hadValues(step, id, status, []string{`"True"`})
}

// hasMask reports whether a value has one of the placeholders that textCleaner
// writes for times, UIDs and random names. It also reports true for a value that
// contained such a text to begin with.
func hasMask(value string) bool {
	return strings.Contains(value, "TIME") || strings.Contains(value, "UID") ||
		strings.Contains(value, "*")
}

// compareMasked compares a field that holds a time or a random value, and
// returns the Text and Excuse of a Difference. The values themselves differ
// between runs. So it compares who has written the field, whether the step has
// changed it, and whether its copies match. The text is "" if all that agrees.
func (p pair) compareMasked(id, path string) (text, excuse string) {
	run, reference := p.run.verbatim, p.reference.verbatim
	got, want := run.valuesAt(p.step, id, path), reference.valuesAt(p.step, id, path)
	writer := reference.lastWrite(p.step, id, path).Author

	// The start, and a step after a skipped one, have no previous checkpoint. The
	// value then counts as unchanged in both runs.
	_, hasPrevious := run.Checkpoints[p.step-1]
	changesInReference := hasPrevious && !slices.Equal(want, reference.valuesAt(p.step-1, id, path))
	staysInRun := !hasPrevious || slices.Equal(got, run.valuesAt(p.step-1, id, path))

	switch {
	case got == nil, writer == service.Cluster:
		// There is no value to compare, or none that the controller could influence.
		return "", ""
	case writer == service.User && run.lastWrite(p.step, id, path).Author == service.Controller:
		return "the controller has replaced the value that a step has set", ""
	case changesInReference && staysInRun:
		return "it keeps its old value; without the fault the step changes it",
			excuseIf(strings.Contains(path, "conditions["), byWording)
	}

	if other := p.brokenCopy(id, path); other != "" {
		return "its copy in " + other + " differs; without the fault they agree", ""
	}
	if !changesInReference && !staysInRun {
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

	// A field that contains a random value is itself random, so no other fields
	// need to be searched.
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
