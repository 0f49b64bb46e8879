package explain

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// condition is an entry of status.conditions. The conditions of two versions of
// an object are matched by their type. A condition has changed if its status or
// reason differs, but not if only its message or a timestamp does.
type condition struct {
	conditionType   string // such as "Ready"
	status          string // "True", "False" or "Unknown"
	reason, message string

	// oldStatus is the status in the old object, or "" if the condition is new.
	// It is set by changedConditions.
	oldStatus string
}

// describeConditions is the step of Modified that describes the changed
// conditions of any kind of object. The types in e.minorConditions are
// mentioned only if there is no other sentence so far. A condition that was
// removed is not mentioned.
func (e *explanation) describeConditions() {
	// changedConditions compares the objects themselves, so the changed fields
	// are only consumed here, to keep describeOtherFields from naming them.
	e.consumeChanges("status.conditions")

	var minor []condition
	for _, c := range e.changedConditions() {
		if slices.Contains(e.minorConditions, c.conditionType) {
			minor = append(minor, c)
		} else {
			e.describeCondition(c)
		}
	}

	if len(e.sentences) == 0 {
		for _, c := range minor {
			e.describeCondition(c)
		}
	}
}

// describeCondition adds the sentence for a changed condition, with its message
// or reason if it has one. A new condition that has neither and is not true
// tells the reader nothing, and gets no sentence.
func (e *explanation) describeCondition(c condition) {
	switch why := cmp.Or(c.message, c.reason); {
	case why != "":
		e.addSentence(text.ConditionBecause,
			"type", c.conditionType, "status", c.status, "reason", why)
	case c.status == "True" || c.oldStatus != "":
		e.addSentence(text.ConditionIs, "type", c.conditionType, "status", c.status)
	}
}

// changedConditions returns the conditions that are new or have a new status or
// reason.
func (e *explanation) changedConditions() []condition {
	before := map[string]condition{}
	for _, c := range conditionsOf(e.old) {
		before[c.conditionType] = c
	}

	var out []condition
	for _, c := range conditionsOf(e.now) {
		// For a new condition, was is the zero value, and so differs.
		if was := before[c.conditionType]; was.status != c.status || was.reason != c.reason {
			c.oldStatus = was.status
			out = append(out, c)
		}
	}
	return out
}

// conditionsOf returns the conditions of an object. Fields that are missing or
// not strings are left empty.
func conditionsOf(object map[string]any) []condition {
	list, _, _ := unstructured.NestedFieldNoCopy(object, "status", "conditions")
	elements, _ := list.([]any)
	var out []condition
	for _, element := range elements {
		c, _ := element.(map[string]any)
		field := func(name string) string {
			value, _ := c[name].(string)
			return value
		}
		out = append(out, condition{
			conditionType: field("type"),
			status:        field("status"),
			reason:        field("reason"),
			message:       field("message"),
		})
	}
	return out
}
