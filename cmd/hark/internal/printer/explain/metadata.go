package explain

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

// describeMetadata describes changes of deletion, finalizers, labels and
// annotations.
func (s *explanation) describeMetadata() {
	s.consumeChanges("metadata.generation")
	had, _, _ := unstructured.NestedStringSlice(s.old, "metadata", "finalizers")
	has, _, _ := unstructured.NestedStringSlice(s.new, "metadata", "finalizers")

	marked := s.consumeChanges("metadata.deletionTimestamp")
	grace := s.consumeChanges("metadata.deletionGracePeriodSeconds")
	switch {
	case len(marked) > 0 && marked[0].Op == diff.Added && len(has) > 0:
		s.addSentence(text.MarkedAndWaits, "finalizers", s.lang.List(has))
	case len(marked) > 0 && marked[0].Op == diff.Added:
		s.addSentence(text.Marked)
	case len(grace) > 0 && fmt.Sprint(grace[0].New) == "0":
		s.addSentence(text.GraceOver)
	}

	if len(s.consumeChanges("metadata.finalizers")) > 0 {
		before, after := sets.New(had...), sets.New(has...)
		for _, name := range had {
			if !after.Has(name) {
				s.addSentence(text.FinalizerRemoved, "name", name)
			}
		}
		for _, name := range has {
			if !before.Has(name) {
				s.addSentence(text.FinalizerAdded, "name", name)
			}
		}
	}

	for _, c := range s.consumeMapChanges("metadata.labels") {
		if value, _ := shortValueText(c.New); c.Op != diff.Removed {
			s.addSentence(text.LabelSet, "name", c.Path, "value", value)
		} else {
			s.addSentence(text.LabelRemoved, "name", c.Path)
		}
	}

	for _, c := range s.consumeMapChanges("metadata.annotations") {
		value, isShort := shortValueText(c.New)
		switch {
		case quiet[c.Path]:
		case c.Op == diff.Removed:
			s.addSentence(text.AnnotationRemoved, "name", c.Path)
		case isShort:
			s.addSentence(text.AnnotationSet, "name", c.Path, "value", value)
		default:
			s.addSentence(text.AnnotationChanged, "name", c.Path)
		}
	}
}

// quiet lists annotations that programs write together with other changes.
var quiet = map[string]bool{
	"kubectl.kubernetes.io/last-applied-configuration": true,
	"deployment.kubernetes.io/revision":                true,
	"deployment.kubernetes.io/desired-replicas":        true,
	"deployment.kubernetes.io/max-replicas":            true,
}
