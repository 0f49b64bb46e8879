package history

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Difference is one way in which a run differs from those without a fault.
type Difference struct {
	Verdict Verdict
	Object  string // a canonical name, such as "pods/default/web-*"
	Path    string // of a field, if the Verdict is Differs
	Text    string // says what was found, and what was expected
	// Excuse says why the difference is only a note. It is "" for a difference
	// that raises an alarm.
	Excuse string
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

// Name returns the same text for the same difference in any run, such as
// "missing secrets/default/tls". The names of surplus objects lose their hashes
// and counters, since one defect makes objects with many of them.
func (d Difference) Name() string {
	if d.Verdict == Surplus {
		d.Object = numberedSuffix.ReplaceAllString(d.Object, "-*")
	}
	verdicts := []string{"surplus", "restless", "missing", "kept", "differs"}
	return verdicts[d.Verdict] + " " + d.subject()
}

// numberedSuffix matches the last parts of a name that have a digit, or are
// generated.
var numberedSuffix = regexp.MustCompile(`(-[a-z]*[0-9*][a-z0-9]*)+$`)

// subject returns the name of the object, followed by a space and the path of
// the field if there is one.
func (d Difference) subject() string { return strings.TrimSpace(d.Object + " " + d.Path) }

// compareDifferences puts causes before their effects, as far as that can be
// guessed: a status follows from the rest.
func compareDifferences(a, b Difference) int {
	rank := func(d Difference) Verdict {
		if strings.HasPrefix(d.Path, "status") {
			return Differs + 1
		}
		return d.Verdict
	}
	return cmp.Or(
		cmp.Compare(rank(a), rank(b)),
		cmp.Compare(a.Object, b.Object),
		cmp.Compare(a.Path, b.Path),
		cmp.Compare(a.Excuse, b.Excuse),
	)
}

// Baseline holds some runs without a fault, which all have the same checkpoints.
// It is not safe for concurrent use.
type Baseline struct {
	runs  []*view
	words vocabulary
	keys  outsideKeys
	// isRandom has the fields that have a different value in each run, by
	// Difference.subject.
	isRandom map[string]bool
}

// NewBaseline returns the baseline of two runs or more. They should differ in
// their times and resourceVersions, so that the fields which are derived from
// these are found.
func NewBaseline(runs ...*Run) *Baseline {
	words := vocabularyOf(runs)
	empty := &Baseline{words: words, keys: outsideKeysOf(runs, words), isRandom: map[string]bool{}}
	return empty.With(runs...)
}

// With returns the baseline of other runs of the same controller. It keeps what
// b has learned about names and fields.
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

// findRandomFields adds to isRandom the fields in which no two runs agree at a
// checkpoint. The values a, b, c are random, but a, a, b are not: such a field
// may just be wrong sometimes.
func (b *Baseline) findRandomFields(step int) {
	for id, g := range b.runs[0].stateAt(step) {
		if !g.matters {
			continue
		}

		for path := range b.runs[0].fieldsOf(g) {
			distinct := map[string]bool{}
			for _, r := range b.runs {
				if other := r.stateAt(step)[id]; other != nil && r.fieldsOf(other)[path] != nil {
					distinct[strings.Join(r.fieldsOf(other)[path], ",")] = true
				}
			}
			if len(distinct) == len(b.runs) {
				b.isRandom[id+" "+path] = true
			}
		}
	}
}

// NeverReady returns the conditions Ready and Available of the user's objects
// that are not True at any checkpoint.
func (b *Baseline) NeverReady() []string {
	conditions := []string{"status.conditions[Ready]", "status.conditions[Available]"}
	run := b.runs[0]
	wasTrue := map[string]bool{}
	for step := range run.Checkpoints {
		for id, g := range run.stateAt(step) {
			if !g.isOfUser || !g.matters {
				continue
			}
			for _, condition := range conditions {
				if status := run.fieldsOf(g)[condition+".status"]; status != nil {
					subject := id + " " + condition
					wasTrue[subject] = wasTrue[subject] || slices.Contains(status, `"True"`)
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

// String returns a line for a report.
func (d Difference) String() string { return d.subject() + ": " + d.Text }
