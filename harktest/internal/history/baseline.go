package history

import (
	"maps"
	"slices"
	"strings"
)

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
