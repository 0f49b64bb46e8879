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
func Modified(
	lang text.Lang, group, kind string, old, new map[string]any, changes []diff.Change,
) []string {
	if kind == "Event" {
		return nil
	}

	// The steps go from the specific to the general. Each consumes the changes
	// that it describes, and the last one names what is left.
	s := &explanation{lang: lang, old: old, new: new, changes: changes}
	if say := byKind[group+"/"+kind]; say != nil {
		say(s)
	}
	s.describeMetadata()
	s.describeConditions()
	s.describeOtherFields()
	return s.sentences
}

// Added returns sentences about a new object: its owner, and for a pod its
// progress. There may be none.
func Added(lang text.Lang, group, kind string, object map[string]any) []string {
	s := &explanation{lang: lang, new: object}
	references, _, _ := unstructured.NestedSlice(object, "metadata", "ownerReferences")
	for _, r := range references {
		if owner, _ := r.(map[string]any); owner["controller"] == true {
			s.addSentence(text.BelongsTo,
				"owner", fmt.Sprintf("%v/%v", owner["kind"], owner["name"]))
		}
	}

	if group == "" && kind == "Pod" {
		s.describePod()
	}
	return s.sentences
}

// byKind holds the functions for single kinds.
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
	old, new map[string]any

	// changes holds the changes that have not been consumed yet.
	changes []diff.Change
	// minor lists the condition types that are mentioned only if there is
	// nothing else to say.
	minor []string

	sentences []string
}

func (s *explanation) addSentence(m text.Message, pairs ...string) {
	s.sentences = append(s.sentences, s.lang.Say(m, pairs...))
}

// consumeChanges returns the changes at and below the path, and marks them as
// described.
func (s *explanation) consumeChanges(path string) []diff.Change {
	var taken []diff.Change
	// The slice is cloned because the caller of Modified still uses it.
	s.changes = slices.DeleteFunc(slices.Clone(s.changes), func(c diff.Change) bool {
		rest, below := strings.CutPrefix(c.Path, path)
		below = below && (rest == "" || rest[0] == '.' || rest[0] == '[')
		if below {
			taken = append(taken, c)
		}
		return below
	})
	return taken
}

// consumeMapChanges consumes the changes of the map at the path, and returns one
// for each changed entry. Their Path is the name of the entry, by which they are
// sorted.
func (s *explanation) consumeMapChanges(path string) []diff.Change {
	var out []diff.Change
	for _, c := range s.consumeChanges(path) {
		rest := strings.TrimPrefix(c.Path, path)
		if rest != "" {
			// One entry has changed, and rest is .name or ["name"].
			c.Path = strings.TrimPrefix(rest, ".")
			if quoted, err := strconv.Unquote(strings.Trim(rest, "[]")); err == nil {
				c.Path = quoted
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

// shownFields is the maximum number of fields to name.
const shownFields = 3

// describeOtherFields names the changed fields that no sentence describes.
// Fields of the status are named only if there is nothing else to say.
func (s *explanation) describeOtherFields() {
	inStatus := func(c diff.Change) bool {
		return c.Path == "status" || strings.HasPrefix(c.Path, "status.")
	}
	var fields []diff.Change
	observed := false
	for _, c := range s.changes {
		switch {
		case c.Path == "status.observedGeneration":
			observed = true
		case strings.HasSuffix(c.Path, "Time"), len(s.sentences) > 0 && inStatus(c):
		default:
			fields = append(fields, c)
		}
	}

	// Only a few fields are named, so those of the status go last.
	slices.SortStableFunc(fields, func(a, b diff.Change) int {
		switch {
		case inStatus(a) == inStatus(b):
			return 0
		case inStatus(b):
			return -1
		}
		return 1
	})
	for _, c := range fields[:min(len(fields), shownFields)] {
		s.describeField(c)
	}

	switch left := len(fields) - shownFields; {
	case left > 0:
		s.addSentence(text.FieldsMore, "count", strconv.Itoa(left))
	case len(s.sentences) > 0:
	case observed:
		s.addSentence(text.Observed)
	default:
		s.addSentence(text.NothingToTell)
	}
}

func (s *explanation) describeField(c diff.Change) {
	old, oldShort := shortValueText(c.Old)
	value, newShort := shortValueText(c.New)
	switch {
	case c.Op == diff.Removed:
		s.addSentence(text.FieldRemoved, "path", c.Path)
	case c.Op == diff.Changed && oldShort && newShort:
		s.addSentence(text.FieldChanged, "path", c.Path, "old", old, "new", value)
	case newShort:
		s.addSentence(text.FieldSet, "path", c.Path, "new", value)
	case c.Op == diff.Added:
		s.addSentence(text.FieldAdded, "path", c.Path)
	default:
		s.addSentence(text.FieldTouched, "path", c.Path)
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
		// 63 is the maximum length of a label's value.
		return value, text.Width(value) <= 63 && !strings.Contains(value, "\n")
	}
	return fmt.Sprint(value), true
}

// shortenMessage shortens a message of the cluster.
func shortenMessage(message string) string { return text.Truncate(message, 200) }

// decode converts to a typed object and reports whether that succeeded. A nil
// object, such as the old state of a new pod, leaves into as it is.
func decode(object map[string]any, into any) bool {
	return object == nil ||
		runtime.DefaultUnstructuredConverter.FromUnstructured(object, into) == nil
}
