package history

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/gocampus/hark/harktest/internal/service"
)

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

// itemOnlyIn returns the path of the outermost list item that contains the field
// at path, and that is missing from others. It returns "" if there is none. For
// example, it returns "status.conditions[Ready]" for
// "status.conditions[Ready].reason" if others lacks that condition. A report
// then has one line for the item, rather than one for each of its fields.
func itemOnlyIn(fields, others map[string][]string, path string) string {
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
