package explain

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

// describeMetadata adds the sentences about an object's generation, deletion,
// finalizers, labels and annotations, which are the same for all kinds. Like
// every step of Modified, it consumes the changes that it covers, so that no
// later step mentions them again.
func (e *explanation) describeMetadata() {
	// The generation grows as a result of other changes, so it gets no
	// sentence.
	e.consumeChanges("metadata.generation")

	e.describeDeletion()
	e.describeFinalizers()
	e.describeLabels()
	e.describeAnnotations()
}

// describeDeletion says that the object was marked for deletion, and which
// finalizers it waits for, or that its grace period is over.
func (e *explanation) describeDeletion() {
	timestamp := e.consumeChanges("metadata.deletionTimestamp")
	grace := e.consumeChanges("metadata.deletionGracePeriodSeconds")

	// A timestamp that merely changes is no new deletion: the server moves it
	// when the grace period is shortened.
	isNewlyMarked := len(timestamp) > 0 && timestamp[0].Op == diff.Added
	finalizers := finalizersOf(e.now)

	// The number is compared as text, because JSON may have been decoded to an
	// int64 or a float64.
	isGraceOver := len(grace) > 0 && fmt.Sprint(grace[0].New) == "0"

	switch {
	case isNewlyMarked && len(finalizers) > 0:
		e.addSentence(text.MarkedWithFinalizers, "finalizers", e.lang.List(finalizers))
	case isNewlyMarked:
		e.addSentence(text.MarkedForDeletion)
	case isGraceOver:
		e.addSentence(text.GracePeriodOver)
	}
}

// describeFinalizers names the finalizers that were removed or added.
func (e *explanation) describeFinalizers() {
	changes := e.consumeChanges("metadata.finalizers")
	if len(changes) == 0 {
		return
	}

	before := finalizersOf(e.old)
	after := finalizersOf(e.now)
	for _, name := range without(before, after) {
		e.addSentence(text.FinalizerRemoved, "name", name)
	}
	for _, name := range without(after, before) {
		e.addSentence(text.FinalizerAdded, "name", name)
	}
}

// finalizersOf returns metadata.finalizers, or nil if that is missing or
// malformed.
func finalizersOf(object map[string]any) []string {
	names, _, _ := unstructured.NestedStringSlice(object, "metadata", "finalizers")
	return names
}

// without returns the names that are not excluded, in their original order.
func without(names, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(names), sets.New(excluded...).Has)
}

// describeLabels names the labels that were set or removed.
func (e *explanation) describeLabels() {
	for _, c := range e.consumeMapChanges("metadata.labels") {
		if c.Op == diff.Removed {
			e.addSentence(text.LabelRemoved, "name", c.Path)
			continue
		}
		value, _ := shortValueText(c.New) // a valid label value is always short
		e.addSentence(text.LabelSet, "name", c.Path, "value", value)
	}
}

// describeAnnotations names the annotations that were set or removed, except
// for ignoredAnnotations. It shows a new value only if it is short.
func (e *explanation) describeAnnotations() {
	for _, c := range e.consumeMapChanges("metadata.annotations") {
		value, isShort := shortValueText(c.New)
		switch {
		case ignoredAnnotations[c.Path]:
			continue
		case c.Op == diff.Removed:
			e.addSentence(text.AnnotationRemoved, "name", c.Path)
		case isShort:
			e.addSentence(text.AnnotationSet, "name", c.Path, "value", value)
		default:
			e.addSentence(text.AnnotationChanged, "name", c.Path)
		}
	}
}

// ignoredAnnotations are never mentioned, because kubectl and the Deployment
// controller write them as a side effect of other changes.
var ignoredAnnotations = map[string]bool{
	"kubectl.kubernetes.io/last-applied-configuration": true,
	"deployment.kubernetes.io/revision":                true,
	"deployment.kubernetes.io/desired-replicas":        true,
	"deployment.kubernetes.io/max-replicas":            true,
}
