package history

import (
	"maps"
	"slices"
	"strings"
)

// A Baseline is what a run with a fault is compared with: several runs without
// a fault. These must all have the same checkpoints, the ends of steps at which
// runs are compared. From the ways in which the runs differ among themselves,
// the Baseline learns which names and values are random. It is not safe for
// concurrent use.
type Baseline struct {
	runs []*view // at least two; the first one supplies the expected values

	words vocabulary  // recognizes the random parts of the names of objects
	keys  outsideKeys // does the same for the state outside of the cluster
	// isRandom holds the fields that have a different value in each run. Its keys
	// have the form of Difference.subject, as in "secrets/default/db
	// data.password".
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

// With returns a baseline that consists of the given runs instead of those of
// b. They must be at least two runs of the same controller. The result keeps
// what b has learned about names and fields, and adds the fields that are
// random in the new runs. b is not changed.
func (b *Baseline) With(runs ...*Run) *Baseline {
	next := &Baseline{words: b.words, keys: b.keys, isRandom: maps.Clone(b.isRandom)}
	for _, r := range runs {
		next.runs = append(next.runs, newView(r, b.words, b.keys))
	}

	for step := range runs[0].Checkpoints {
		next.learnRandomFields(step)
	}
	return next
}

// learnRandomFields adds to isRandom the fields in which no two runs agree at a
// checkpoint. The values a, b, c are random, but a, a, b are not: such a field
// may just be wrong sometimes.
func (b *Baseline) learnRandomFields(step int) {
	for id, g := range b.runs[0].stateAt(step) {
		if !g.isCompared {
			continue
		}

		for path := range b.runs[0].fieldsOf(g) {
			if b.distinctValues(step, id, path) == len(b.runs) {
				b.isRandom[id+" "+path] = true
			}
		}
	}
}

// distinctValues returns how many different values the runs have in a field at
// a checkpoint. id is the canonical name of the objects, such as
// "pods/default/web-*". Runs that lack the field do not count.
func (b *Baseline) distinctValues(step int, id, path string) int {
	distinct := map[string]bool{}
	for _, run := range b.runs {
		if values := run.valuesAt(step, id, path); values != nil {
			distinct[strings.Join(values, ",")] = true
		}
	}
	return len(distinct)
}

// NeverReady returns the conditions Ready and Available that the user's objects
// have in the first run, but that are not True at any of its checkpoints. Each
// has the form "sites.example.com/default/web status.conditions[Ready]". They
// hint that the controller waits for something that the scenario lacks.
func (b *Baseline) NeverReady() []string {
	conditions := []string{"status.conditions[Ready]", "status.conditions[Available]"}
	run := b.runs[0]
	wasTrue := map[string]bool{}
	for step := range run.Checkpoints {
		for id, g := range run.stateAt(step) {
			if !g.isCreatedByUser || !g.isCompared {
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

// Changes returns the number of changes in the first run.
func (b *Baseline) Changes() int { return len(b.runs[0].Changes) }

// IsStableName reports whether a name has no random part.
func (b *Baseline) IsStableName(name string) bool { return b.words.canonical(name) == name }
