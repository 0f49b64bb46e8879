package history

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/display/redact"
)

// maxShownFields bounds the fields in the description of a change.
const maxShownFields = 4

// changedFields returns the sorted paths that an update has changed, each with
// its new value.
func (v *view) changedFields(c *Change) (paths []string, values map[string][]string) {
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
	// effects are equal for changes that do the same in two runs: one for a
	// creation or deletion, else one for each field.
	effects []string
}

// writesOf returns the controller's writes from the start of the step from to
// the checkpoint of step.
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

// firstWithout returns the first write with an effect that the other writes do
// not have as often, or nil.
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

// FirstWrites compares the controller's writes in a range of steps. extra
// describes the first write that it makes only with the fault, and lacking the
// first that it makes only without. Each is "" if there is none.
func (c Comparison) FirstWrites(from, step int) (extra, lacking string) {
	reference := c.runs[0]
	got, want := c.writesOf(c.run, from, step), c.writesOf(reference, from, step)

	if change := firstWithout(got, want); change != nil {
		extra = c.describeWithTime(c.run, change)
	}
	if change := firstWithout(want, got); change != nil {
		lacking = c.describeWithTime(reference, change)
	}
	return extra, lacking
}

func (c Comparison) describeWithTime(v *view, change *Change) string {
	return fmt.Sprintf("at %v, %s", change.At.Round(time.Millisecond), c.describe(v, change))
}

// shownAuthors has the authors whose changes a timeline shows.
var shownAuthors = map[service.Author]string{
	service.User:       "user",
	service.Controller: "controller",
	service.Others:     "others",
}

// Timeline describes the changes since a step and a time, without those of the
// simulated cluster.
func (c Comparison) Timeline(step int, since time.Duration) (lines []string) {
	for i := range c.run.Changes {
		change := &c.run.Changes[i]
		// The changes at time 0 are those of the setup, and are never shown.
		isRecent := change.Step >= step && change.At >= max(since, 1)
		if who := shownAuthors[change.Author]; who != "" && isRecent {
			lines = append(lines, c.timelineLine(change, who))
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
// pods/default/web-* (3 times)".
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

// withoutSecrets returns the fields of an object that begin with a path, as a
// report may show them.
func (c Comparison) withoutSecrets(
	id, prefix string, fields map[string][]string,
) map[string][]string {
	shown := map[string][]string{}
	for path, values := range fields {
		switch {
		case !strings.HasPrefix(path, prefix):
		case strings.HasPrefix(id, "secrets/") && strings.HasPrefix(path, "data."):
			shown[path] = []string{"a hidden value"}
		default:
			shown[path] = []string{c.HideSecrets(strings.Join(values, ", "))}
		}
	}
	return shown
}

// HideSecrets removes the values of the Secrets in the run and in the first
// reference from a text.
func (c Comparison) HideSecrets(text string) string {
	var secrets []map[string]any
	for _, change := range slices.Concat(c.run.Changes, c.runs[0].Changes) {
		if change.Resource == "secrets" && change.New != nil {
			// A Secret always converts.
			secret, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(change.New.Object())

			// A report may also show a value in its canonical form, so that is hidden
			// too, unless it is so short that it may be a mere placeholder.
			masked := map[string]any{}
			for name, value := range change.New.Object().(*corev1.Secret).Data {
				if form := c.run.clean(string(value)); len(form) >= minUniqueLength {
					masked[name] = form
				}
			}
			secrets = append(secrets, secret, map[string]any{"stringData": masked})
		}
	}
	return redact.Text(text, secrets...)
}

// Canonical removes the random parts of the run from a text.
func (c Comparison) Canonical(text string) string { return c.run.clean(text) }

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

// maxShown bounds the characters of a value in a report.
const maxShown = 100

func showValues(values []string) string {
	text := []rune(strings.Join(values, ", "))
	switch {
	case len(values) == 0:
		return "nothing"
	case len(text) > maxShown:
		return string(text[:maxShown]) + "…"
	}
	return string(text)
}

// showDifference returns the text of a Difference in a field or item. Long
// values are shown from shortly before they differ.
func showDifference(got, want map[string][]string, path string) string {
	a, b := []rune(strings.Join(got[path], ", ")), []rune(strings.Join(want[path], ", "))
	if len(a) > 0 && slices.Equal(a, b) {
		// The values are known to differ, so the difference is in a hidden part.
		return "a value of a Secret differs"
	}

	common := 0
	for common < min(len(a), len(b)) && a[common] == b[common] {
		common++
	}

	const lead = maxShown / 4 // equal characters before the difference
	if common <= maxShown-lead {
		return fmt.Sprintf("%s instead of %s", showItem(got, path), showItem(want, path))
	}
	from := common - lead
	return fmt.Sprintf("…%s instead of …%s",
		showValues([]string{string(a[from:])}), showValues([]string{string(b[from:])}))
}

// showItem returns the values of a field, or else the fields of the item of a
// list that has this path.
func showItem(fields map[string][]string, item string) string {
	if fields[item] != nil || !strings.HasSuffix(item, "]") {
		return showValues(fields[item])
	}

	var shown []string
	for _, path := range slices.Sorted(maps.Keys(fields)) {
		if below, isBelow := strings.CutPrefix(path, item); isBelow {
			shown = append(shown, strings.TrimPrefix(below, ".")+"="+showValues(fields[path]))
		}
	}

	switch {
	case len(shown) == 0:
		return "nothing"
	case len(shown) > maxShownItemFields:
		shown = append(shown[:maxShownItemFields], "…")
	}
	return "{" + strings.Join(shown, ", ") + "}"
}

// maxShownItemFields is enough for a condition.
const maxShownItemFields = 5
