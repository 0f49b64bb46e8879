// Package explain describes the difference between two versions of an object in
// plain sentences.
package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

// Modified returns sentences about the changes from old to new, most important
// first. For an Event it returns none, because an Event has its own message.
// changes must be the result of diff.Compare for old and new.
func Modified(
	lang text.Lang, group, kind string, old, new map[string]any, changes []diff.Change,
) []string {
	if kind == "Event" {
		return nil
	}

	// The steps go from the specific to the general. Each consumes the changes
	// that it describes, and the last one names what is left.
	e := &explanation{lang: lang, old: old, new: new, changes: changes}
	if describe := byKind[group+"/"+kind]; describe != nil {
		describe(e)
	}
	e.describeMetadata()
	e.describeConditions()
	e.describeOtherFields()
	return e.sentences
}

// Added returns sentences about a new object: its owner, and for a pod its
// progress. There may be none.
func Added(lang text.Lang, group, kind string, object map[string]any) []string {
	e := &explanation{lang: lang, new: object}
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
	lang     text.Lang
	old, new map[string]any // old is nil for an added object

	// changes holds the changes that have not been consumed yet.
	changes []diff.Change
	// minorConditions lists the condition types that are mentioned only if
	// there is nothing else to say. The method in byKind sets it.
	minorConditions []string

	// sentences is the result so far.
	sentences []string
}

func (e *explanation) addSentence(m text.Message, pairs ...string) {
	e.sentences = append(e.sentences, e.lang.Say(m, pairs...))
}

// consumeChanges returns the changes at and below the path, and marks them as
// described.
func (e *explanation) consumeChanges(path string) []diff.Change {
	return e.consumeChangesFunc(func(c diff.Change) bool { return isAtOrBelow(c.Path, path) })
}

// consumeChangesFunc returns the changes that match, and marks them as described.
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

// consumeMapChanges consumes the changes of the map at the path, and returns one
// for each changed entry. Their Path is the name of the entry, by which they are
// sorted.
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

// These limits keep an explanation short.
const (
	maxFields       = 3   // the fields that are named by their path
	maxValueWidth   = 63  // enough for the value of any label
	maxMessageWidth = 200 // a message that is quoted from the object
)

// describeOtherFields names the changed fields that no sentence describes. It
// is the last step, and makes sure that there is at least one sentence.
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

// fieldsWorthNaming returns the remaining changes, without timestamps and the
// observed generation. Those of the status come last, and only if there is no
// sentence yet.
func (e *explanation) fieldsWorthNaming() []diff.Change {
	var fields, statusFields []diff.Change
	for _, c := range e.changes {
		switch {
		case strings.HasSuffix(c.Path, "Time"), isObservedGeneration(c):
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

// describeField names a changed field, with its values if they are short.
func (e *explanation) describeField(c diff.Change) {
	old, oldShort := shortValueText(c.Old)
	value, newShort := shortValueText(c.New)
	switch {
	case c.Op == diff.Removed:
		e.addSentence(text.FieldRemoved, "path", c.Path)
	case c.Op == diff.Changed && oldShort && newShort:
		e.addSentence(text.FieldChanged, "path", c.Path, "old", old, "new", value)
	case newShort:
		e.addSentence(text.FieldSet, "path", c.Path, "new", value)
	case c.Op == diff.Added:
		e.addSentence(text.FieldAdded, "path", c.Path)
	default:
		e.addSentence(text.FieldChangedNoValues, "path", c.Path)
	}
}

// shortValueText returns the text of a value, and false for objects, lists and
// long texts.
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

// shortenMessage truncates a message, such as that of a condition.
func shortenMessage(message string) string { return text.Truncate(message, maxMessageWidth) }

// decode converts to a typed object and reports whether that succeeded. A nil
// object, such as the old state of a new pod, leaves into as it is.
//
// Callers drop the failure, because describeOtherFields can still name the
// changes that they have not consumed.
func decode(object map[string]any, into any) bool {
	return object == nil ||
		runtime.DefaultUnstructuredConverter.FromUnstructured(object, into) == nil
}
