// Package explain describes the difference between two versions of an object in
// plain sentences, such as "scaled from 1 to 3". "hark watch --explain" prints
// them.
package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

// Modified returns sentences about the changes from old to now, which are two
// versions of an object as decoded JSON. changes must be the result of
// diff.Compare for them. The sentences that are specific to the kind come
// first.
//
// There is at least one sentence, except for the built-in Events, which have a
// message of their own.
func Modified(
	lang text.Lang, group, kind string, old, now map[string]any, changes []diff.Change,
) []string {
	if kind == "Event" && (group == "" || group == "events.k8s.io") {
		return nil
	}

	// The steps go from the specific to the general. Each consumes the changes
	// that it describes, and the last one names what is left.
	e := &explanation{lang: lang, old: old, now: now, changes: changes}
	if describe := byKind[group+"/"+kind]; describe != nil {
		describe(e)
	}
	e.describeMetadata()
	e.describeConditions()
	e.describeOtherFields()
	return e.sentences
}

// Added returns sentences about a new object: the owner that controls it, and
// for a pod how far it has got. There may be none.
func Added(lang text.Lang, group, kind string, object map[string]any) []string {
	e := &explanation{lang: lang, now: object}
	references, _, _ := unstructured.NestedSlice(object, "metadata", "ownerReferences")
	for _, r := range references {
		if owner, _ := r.(map[string]any); owner["controller"] == true {
			e.addSentence(text.BelongsTo,
				"owner", fmt.Sprintf("%v/%v", owner["kind"], owner["name"]))
		}
	}

	if group == "" && kind == "Pod" {
		e.describePod()
	}
	return e.sentences
}

// byKind holds the methods that describe particular kinds, by "group/Kind".
var byKind = map[string]func(*explanation){
	"/Pod":             (*explanation).describePod,
	"/Node":            (*explanation).describeNode,
	"/Service":         (*explanation).describeService,
	"/ConfigMap":       (*explanation).describeData,
	"/Secret":          (*explanation).describeData,
	"apps/Deployment":  (*explanation).describeDeployment,
	"apps/ReplicaSet":  (*explanation).describeReplicaSet,
	"apps/StatefulSet": (*explanation).describeStatefulSet,
	"apps/DaemonSet":   (*explanation).describeDaemonSet,
	"batch/Job":        (*explanation).describeJob,
}

// explanation collects the sentences about one event.
//
// Suppose that spec.replicas, metadata.generation and spec.paused of a
// Deployment have changed. describeScaling consumes the first change and says
// that it was scaled. describeMetadata consumes the second without a word. That
// leaves spec.paused, which describeOtherFields names by its path.
type explanation struct {
	lang text.Lang

	// old and now are the object before and after the change. old is nil for an
	// added object.
	old, now map[string]any

	// changes holds the changes that no step has consumed yet. A step consumes
	// a change by removing it from here, so that later steps do not mention it
	// again.
	changes []diff.Change
	// minorConditions lists the condition types that describeConditions
	// mentions only if there is nothing else to say. The methods in byKind set
	// it, mostly for conditions that they have described in better words.
	minorConditions []string

	// sentences is the result so far.
	sentences []string
}

// addSentence adds the message m. pairs holds the names and values of its
// placeholders, as for text.Lang.Say.
func (e *explanation) addSentence(m text.Message, pairs ...string) {
	e.sentences = append(e.sentences, e.lang.Say(m, pairs...))
}

// consumeChanges removes the changes at and below the path from e.changes, and
// returns them.
func (e *explanation) consumeChanges(path string) []diff.Change {
	return e.consumeChangesFunc(func(c diff.Change) bool { return isAtOrBelow(c.Path, path) })
}

// consumeChangesFunc removes the changes that match from e.changes, and returns
// them.
func (e *explanation) consumeChangesFunc(matches func(diff.Change) bool) []diff.Change {
	// The rest goes into a new slice, because the caller of Modified still uses
	// the original.
	rest := make([]diff.Change, 0, len(e.changes))
	var consumed []diff.Change
	for _, c := range e.changes {
		if matches(c) {
			consumed = append(consumed, c)
		} else {
			rest = append(rest, c)
		}
	}
	e.changes = rest
	return consumed
}

// isAtOrBelow reports whether path is parent itself, or leads to one of its
// fields or elements. For example, "data.a" is below "data", but "database" is
// not.
func isAtOrBelow(path, parent string) bool {
	rest, ok := strings.CutPrefix(path, parent)
	if !ok {
		return false
	}
	return rest == "" || rest[0] == '.' || rest[0] == '['
}

// consumeMapChanges consumes the changes of the map at the path, such as
// metadata.labels. It returns a change for each entry that was added, changed
// or removed. In these changes, Path is only the name of the entry, and they
// are sorted by it.
func (e *explanation) consumeMapChanges(path string) []diff.Change {
	var out []diff.Change
	for _, c := range e.consumeChanges(path) {
		rest := strings.TrimPrefix(c.Path, path)
		if rest != "" {
			// One entry has changed, and rest is .name or ["name"].
			c.Path = strings.TrimPrefix(rest, ".")
			if name, err := strconv.Unquote(strings.Trim(rest, "[]")); err == nil {
				c.Path = name
			}
			out = append(out, c)
			continue
		}

		// The map was added or removed as a whole.
		removed, _ := c.Old.(map[string]any)
		for name, value := range removed {
			out = append(out, diff.Change{Path: name, Op: diff.Removed, Old: value})
		}
		added, _ := c.New.(map[string]any)
		for name, value := range added {
			out = append(out, diff.Change{Path: name, Op: diff.Added, New: value})
		}
	}

	slices.SortStableFunc(out, func(a, b diff.Change) int { return cmp.Compare(a.Path, b.Path) })
	return out
}

// These limits keep an explanation short. Messages have no limit, because their
// cause usually comes last.
const (
	maxFields     = 3  // the fields that are named by their path
	maxValueWidth = 63 // enough for the value of any label
)

// describeOtherFields names the changed fields that no sentence describes, up
// to maxFields, and counts the rest. It is the last step, and makes sure that
// there is at least one sentence.
func (e *explanation) describeOtherFields() {
	fields := e.fieldsWorthNaming()
	for _, c := range fields[:min(len(fields), maxFields)] {
		e.describeField(c)
	}
	if left := len(fields) - maxFields; left > 0 {
		e.addSentence(text.MoreFieldsChanged, "count", strconv.Itoa(left))
	}

	if len(e.sentences) > 0 {
		return
	}

	// Nothing was worth a sentence, so say which kind of bookkeeping has changed.
	if slices.ContainsFunc(e.changes, isObservedGeneration) {
		e.addSentence(text.GenerationObserved)
	} else {
		e.addSentence(text.OnlyTimesChanged)
	}
}

// fieldsWorthNaming returns the remaining changes that a reader is likely to
// care about. It leaves out the observed generation and timestamps. Changes of
// the status mostly follow from others, so they come last, and are left out too
// if there is a sentence already.
func (e *explanation) fieldsWorthNaming() []diff.Change {
	var fields, statusFields []diff.Change
	for _, c := range e.changes {
		switch {
		case isTimestamp(c), isObservedGeneration(c):
			continue
		case c.Path == "status" || strings.HasPrefix(c.Path, "status."):
			statusFields = append(statusFields, c)
		default:
			fields = append(fields, c)
		}
	}

	if len(e.sentences) > 0 {
		return fields
	}
	return append(fields, statusFields...)
}

func isObservedGeneration(c diff.Change) bool { return c.Path == "status.observedGeneration" }

// isTimestamp reports whether c changes a timestamp, such as the renewTime of a
// Lease. The name alone does not tell, because a field such as waitTime may hold
// a duration.
func isTimestamp(c diff.Change) bool {
	isTimeOrUnset := func(value any) bool {
		s, _ := value.(string)
		_, err := time.Parse(time.RFC3339, s)
		return err == nil || value == nil
	}
	return strings.HasSuffix(c.Path, "Time") && isTimeOrUnset(c.Old) && isTimeOrUnset(c.New)
}

// describeField names a changed field, with its values if they are short.
func (e *explanation) describeField(c diff.Change) {
	oldText, oldShort := shortValueText(c.Old)
	newText, newShort := shortValueText(c.New)
	switch {
	case c.Op == diff.Removed:
		e.addSentence(text.FieldRemoved, "path", c.Path)
	case c.Op == diff.Changed && oldShort && newShort:
		e.addSentence(text.FieldChanged, "path", c.Path, "old", oldText, "new", newText)
	case newShort:
		e.addSentence(text.FieldSet, "path", c.Path, "new", newText)
	case c.Op == diff.Added:
		e.addSentence(text.FieldAdded, "path", c.Path)
	default:
		e.addSentence(text.FieldChangedNoValues, "path", c.Path)
	}
}

// shortValueText returns a value as text, and whether that fits into a
// sentence. Objects and lists do not, and their text is "". Nor do strings that
// have several lines or are wider than maxValueWidth.
func shortValueText(value any) (string, bool) {
	switch value := value.(type) {
	case map[string]any, []any:
		return "", false
	case string:
		if value == "" {
			return `""`, true
		}
		return value, text.Width(value) <= maxValueWidth && !strings.Contains(value, "\n")
	}
	return fmt.Sprint(value), true
}

// decode converts object to the API type that into points to, and reports
// whether that succeeded. A nil object, such as the old state of a new pod,
// leaves into as it is.
//
// The error is not returned, because an object with a malformed field is no
// reason to fail. The caller only omits its sentences, and describeOtherFields
// names the changes that have not been consumed.
func decode(object map[string]any, into any) bool {
	return object == nil ||
		runtime.DefaultUnstructuredConverter.FromUnstructured(object, into) == nil
}
