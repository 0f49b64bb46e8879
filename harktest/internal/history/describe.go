package history

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file puts the changes of a run into words, for the reports of
// harktest.Check: what the controller did in a step, what followed a fault, and
// where the run first departed from one without a fault.

// maxShownFields bounds the fields in the description of a change.
const maxShownFields = 4

// changedFields returns the sorted paths of the fields that an update changed,
// and all fields of the new object. It compares the values as v presents them,
// so it misses a change of a time unless v is a verbatim view.
func (v *view) changedFields(c *Change) (paths []string, values fieldValues) {
	old, values := v.fieldsOfObject(c.Old), v.fieldsOfObject(c.New)
	isUnchanged := func(path string) bool { return slices.Equal(old[path], values[path]) }
	return slices.DeleteFunc(keysOfBoth(old, values), isUnchanged), values
}

// verbOf returns what a change does to its object.
func verbOf(c *Change) string {
	switch {
	case c.Old == nil:
		return "create"
	case c.IsDeletion():
		return "delete"
	case c.New == nil:
		return "remove the last finalizer of"
	}
	return "update"
}

// describe returns a change in words, such as "update sites/shop/web:
// status.ready=true".
func (c Comparison) describe(v *view, change *Change) string {
	text := verbOf(change) + " " + change.Resource + "/" + change.Key.String()
	if verbOf(change) != "update" {
		return text
	}

	paths, values := v.changedFields(change)
	if len(paths) == 0 {
		// A time or a generated name may be all that has changed.
		paths, values = v.verbatim.changedFields(change)
	}

	var shown []string
	for _, path := range paths[:min(len(paths), maxShownFields)] {
		redacted := c.withoutSecrets(c.words.idOf(change), path, values)
		shown = append(shown, path+"="+showValues(redacted[path]))
	}
	if more := len(paths) - len(shown); more > 0 {
		shown = append(shown, fmt.Sprintf("and %d more", more))
	}

	if len(shown) == 0 {
		return text + ": only its version"
	}
	return text + ": " + strings.Join(shown, ", ")
}

// write is a change by the controller.
type write struct {
	*Change
	effects []string // see effectsOf
}

// writesOf returns the controller's writes in a range of steps, including both
// ends. It returns nil if the run has no checkpoint for the step to.
func (c Comparison) writesOf(v *view, from, to int) (writes []write) {
	for i := range v.Changes[:v.Checkpoints[to].Changes] {
		change := &v.Changes[i]
		if change.Author == service.Controller && change.Step >= from {
			writes = append(writes, write{Change: change, effects: c.effectsOf(v, change)})
		}
	}
	return writes
}

// effectsOf returns texts that are equal for changes that do the same in two
// runs: one for each field of an update, and a single one for any other change.
// The text of a random field leaves out its value, which would never be equal.
func (c Comparison) effectsOf(v *view, change *Change) (effects []string) {
	id := c.words.idOf(change)
	if verb := verbOf(change); verb != "update" {
		return []string{verb + " " + id}
	}

	paths, values := v.changedFields(change)
	for _, path := range paths {
		effect := id + " " + path
		if !c.isRandom[effect] {
			effect += "=" + strings.Join(values[path], ",")
		}
		effects = append(effects, effect)
	}
	return effects
}

// firstUnmatched returns the first write with an effect that the other writes do
// not have as often, or nil.
func firstUnmatched(writes, others []write) *Change {
	counts := map[string]int{}
	for _, w := range others {
		for _, effect := range w.effects {
			counts[effect]++
		}
	}

	for _, w := range writes {
		for _, effect := range w.effects {
			counts[effect]--
			if counts[effect] < 0 {
				return w.Change
			}
		}
	}
	return nil
}

// FirstWrites compares the controller's writes in a range of steps. extra
// describes the first write that it makes only with the fault, and lacking the
// first that it makes only without. Each is "" if there is none.
func (c Comparison) FirstWrites(from, to int) (extra, lacking string) {
	reference := c.runs[0]
	got, want := c.writesOf(c.run, from, to), c.writesOf(reference, from, to)

	if change := firstUnmatched(got, want); change != nil {
		extra = c.describeWithTime(c.run, change)
	}
	if change := firstUnmatched(want, got); change != nil {
		lacking = c.describeWithTime(reference, change)
	}
	return extra, lacking
}

func (c Comparison) describeWithTime(v *view, change *Change) string {
	return fmt.Sprintf("at %v, %s", change.At.Round(time.Millisecond), c.describe(v, change))
}

// shownAuthors names the authors whose changes a timeline shows.
var shownAuthors = map[service.Author]string{
	service.User:       "user",
	service.Controller: "controller",
	service.Others:     "others",
}

// Timeline describes the first changes from a step and a time on, one per line.
// It leaves out those of the simulated cluster. After maxTimeline lines, it
// ends with "…".
func (c Comparison) Timeline(step int, since time.Duration) (lines []string) {
	for i := range c.run.Changes {
		change := &c.run.Changes[i]
		// The changes at time 0 are those of the setup, and are never shown.
		isRecent := change.Step >= step && change.At >= max(since, time.Nanosecond)
		if who := shownAuthors[change.Author]; who != "" && isRecent {
			lines = append(lines, c.timelineLine(change, who))
		}
		if len(lines) == maxTimeline {
			return append(lines, "…")
		}
	}
	return lines
}

// LastChanges describes the last maxTimeline changes, including those of the
// simulated cluster.
func (c Comparison) LastChanges() (lines []string) {
	changes := c.run.Changes
	for i := max(0, len(changes)-maxTimeline); i < len(changes); i++ {
		who := cmp.Or(shownAuthors[changes[i].Author], "cluster")
		lines = append(lines, c.timelineLine(&changes[i], who))
	}
	return lines
}

func (c Comparison) timelineLine(change *Change, who string) string {
	return fmt.Sprintf("%9v  %-10s  %s",
		change.At.Round(time.Millisecond), who, c.describe(c.run, change))
}

// maxTimeline bounds the lines of Timeline and LastChanges.
const maxTimeline = 15

// Effects describes what the controller has changed in a step, such as "create
// pods/default/web-* (3 times)". It also tells if the state outside of the
// cluster has changed since the previous step.
func (c Comparison) Effects(step int) (effects []string) {
	counts := map[string]int{}
	for _, w := range c.writesOf(c.run, step, step) {
		effect := verbOf(w.Change) + " " + c.words.idOf(w.Change)
		counts[effect]++
		if counts[effect] == 1 {
			effects = append(effects, effect)
		}
	}

	for i, effect := range effects {
		if counts[effect] > 1 {
			effects[i] += fmt.Sprintf(" (%d times)", counts[effect])
		}
	}

	ends := c.run.Checkpoints
	if step > 0 && !reflect.DeepEqual(ends[step].Outside, ends[step-1].Outside) {
		effects = append(effects, "change the outside")
	}
	return effects
}
