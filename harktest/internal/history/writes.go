package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
)

// maxShownFields bounds the fields in the description of a change.
const maxShownFields = 4

// changedFields returns the sorted paths that an update has changed, each with its new value.
func (v *view) changedFields(c *Change) (paths []string, values map[string][]string) {
	old, values := v.fieldsOfObject(c.Old), v.fieldsOfObject(c.New)
	paths = slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(values))
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return slices.Equal(old[path], values[path]) }), values
}

// ChangedFields returns the paths that an update in the first run of the baseline has changed.
func (b *Baseline) ChangedFields(c *Change) []string {
	paths, _ := b.runs[0].changedFields(c)
	return paths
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

// describe returns a change in words, such as "update sites/shop/web: status.ready=true".
func (v *view) describe(c *Change) string {
	text := verbOf(c) + " " + c.Resource + "/" + c.Key.String()
	if verbOf(c) != "update" {
		return text
	}
	paths, values := v.changedFields(c)
	if len(paths) == 0 { // a time or a generated name may be all that has changed
		verbatim := &view{clean: func(text string) string { return text }, flattened: map[*object.Version]map[string][]string{}}
		paths, values = verbatim.changedFields(c)
	}
	var shown []string
	for _, path := range paths[:min(len(paths), maxShownFields)] {
		shown = append(shown, path+"="+showValues(values[path]))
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
	// effects are equal for changes that do the same in two runs: one for a creation or deletion, else one for each field.
	effects []string
}

func (c Comparison) writesOf(v *view, from, step int) (writes []write) {
	for i := range v.Changes[:v.Checkpoints[step].Changes] {
		change := &v.Changes[i]
		if change.Author != service.Controller || change.Step < from {
			continue
		}
		id := c.words.idOf(change)
		w := write{Change: change}
		if verbOf(change) != "update" {
			w.effects = []string{verbOf(change) + " " + id}
		} else {
			paths, values := v.changedFields(change)
			for _, path := range paths {
				effect := id + " " + path
				if !c.isRandom[effect] {
					effect += "=" + strings.Join(values[path], ",")
				}
				w.effects = append(w.effects, effect)
			}
		}
		writes = append(writes, w)
	}
	return writes
}

// firstWithout returns the first write with an effect that the other writes do not have as often, or nil.
func firstWithout(writes, others []write) *Change {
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

// FirstWrites describes the first of the controller's writes from one step to another that it does not make without a fault, and the
// first that it makes only without. Each is "" if there is none.
func (c Comparison) FirstWrites(from, step int) (extra, lacking string) {
	reference := c.runs[0]
	got, want := c.writesOf(c.run, from, step), c.writesOf(reference, from, step)
	if change := firstWithout(got, want); change != nil {
		extra = c.run.describeWithTime(change)
	}
	if change := firstWithout(want, got); change != nil {
		lacking = reference.describeWithTime(change)
	}
	return extra, lacking
}

func (v *view) describeWithTime(c *Change) string {
	return fmt.Sprintf("at %v, %s", c.At.Round(time.Millisecond), v.describe(c))
}

// shownAuthors has the authors whose changes a timeline shows.
var shownAuthors = map[service.Author]string{service.User: "user", service.Controller: "controller", service.Others: "others"}

// Timeline describes the changes since a step and a time, without those of the simulated cluster.
func (c Comparison) Timeline(step int, since time.Duration) (lines []string) {
	for i := range c.run.Changes {
		change := &c.run.Changes[i]
		isRecent := change.Step >= step && change.At >= max(since, 1) // at 0 is the setup
		if who := shownAuthors[change.Author]; who != "" && isRecent {
			lines = append(lines, c.run.timelineLine(change, who))
		}
		if len(lines) == maxTimeline {
			return append(lines, "…")
		}
	}
	return lines
}

// LastChanges describes the last changes by anybody.
func (c Comparison) LastChanges() (lines []string) {
	changes := c.run.Changes
	for i := max(0, len(changes)-maxTimeline); i < len(changes); i++ {
		lines = append(lines, c.run.timelineLine(&changes[i], cmp.Or(shownAuthors[changes[i].Author], "cluster")))
	}
	return lines
}

func (v *view) timelineLine(c *Change, who string) string {
	return fmt.Sprintf("%9v  %-10s  %s", c.At.Round(time.Millisecond), who, v.describe(c))
}

// maxTimeline bounds the lines of Timeline and LastChanges.
const maxTimeline = 15
