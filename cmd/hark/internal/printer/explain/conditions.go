package explain

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// condition is an entry of status.conditions with its previous status.
type condition struct{ kind, status, reason, message, before string }

// describeConditions describes conditions with a new status or reason. Minor
// conditions are mentioned only if there is nothing else to say.
func (s *explanation) describeConditions() {
	s.consumeChanges("status.conditions")
	var minor []condition
	for _, c := range s.changedConditions() {
		if slices.Contains(s.minor, c.kind) {
			minor = append(minor, c)
		} else {
			s.describeCondition(c)
		}
	}

	if len(s.sentences) == 0 {
		for _, c := range minor {
			s.describeCondition(c)
		}
	}
}

func (s *explanation) describeCondition(c condition) {
	switch reason := cmp.Or(c.message, c.reason); {
	case reason != "":
		s.addSentence(text.ConditionBecause,
			"type", c.kind, "status", c.status, "reason", shortenMessage(reason))
	case c.status == "True" || c.before != "":
		s.addSentence(text.ConditionIs, "type", c.kind, "status", c.status)
	}
}

// changedConditions returns the conditions that are new or have a new status or
// reason.
func (s *explanation) changedConditions() []condition {
	before := map[string]condition{}
	for _, c := range conditionsOf(s.old) {
		before[c.kind] = c
	}

	var out []condition
	for _, c := range conditionsOf(s.new) {
		if was := before[c.kind]; was.status != c.status || was.reason != c.reason {
			c.before = was.status
			out = append(out, c)
		}
	}
	return out
}

func conditionsOf(object map[string]any) []condition {
	list, _, _ := unstructured.NestedFieldNoCopy(object, "status", "conditions")
	elements, _ := list.([]any)
	var out []condition
	for _, element := range elements {
		c, _ := element.(map[string]any)
		field := func(name string) string { value, _ := c[name].(string); return value }
		out = append(out, condition{
			kind:    field("type"),
			status:  field("status"),
			reason:  field("reason"),
			message: field("message"),
		})
	}
	return out
}
