package harktest

import (
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/harktest/internal/httpapi"
	"github.com/gocampus/hark/harktest/internal/service"
)

// causeConflict changes the object of a request as another client.
func (r *trial) causeConflict(info httpapi.RequestInfo) {
	kind := r.server.service.ServedKind(info.GVR())
	if kind == nil {
		return
	}

	change := addForeignAnnotation
	if r.conflictsByVersion {
		change = func(metav1.Object) {}
	}

	// The error is ignored: if the object is gone, the controller's write fails
	// anyway.
	target := service.Target{
		Kind:      kind,
		Namespace: info.Namespace,
		Name:      info.Name,
		Author:    service.Cluster,
	}
	_ = r.server.service.Touch(target, change)
}

// addForeignAnnotation gives each object its own value. A controller may copy the
// annotations of an owner to its child, and that must not look as if it had kept
// those of the child.
func addForeignAnnotation(o metav1.Object) {
	o.SetAnnotations(labels.Merge(o.GetAnnotations(),
		labels.Set{history.ForeignAnnotation: string(o.GetUID())}))
}

// undoesForeignChange reports whether c is a write by the controller that
// removes or replaces the annotation of addForeignAnnotation.
func undoesForeignChange(c history.Change) bool {
	if c.Author != service.Controller || c.Old == nil || c.New == nil {
		return false
	}

	before := c.Old.Meta().GetAnnotations()[history.ForeignAnnotation]
	after := c.New.Meta().GetAnnotations()[history.ForeignAnnotation]
	return before == string(c.Old.Meta().GetUID()) && after != before
}

// foreignChangeUndoneBy returns the first write that undoes the foreign change
// in the resource of the plan's conflict. It returns nil if there is none, or if
// the plan has another fault.
func (r *trial) foreignChangeUndoneBy() *history.Change {
	resource, _, _ := strings.Cut(r.plan.request.resource, "/")
	for _, c := range r.history.Changes {
		if r.plan.fault == conflict && c.Resource == resource && undoesForeignChange(c) {
			return &c
		}
	}
	return nil
}

// removesForeignChangeOf reports whether the controller has undone the foreign
// change of any object of a resource.
func (r *trial) removesForeignChangeOf(resource string) bool {
	return slices.ContainsFunc(r.history.Changes, func(c history.Change) bool {
		return c.Resource == resource && undoesForeignChange(c)
	})
}

// checkForeignChange raises an alarm if the controller has undone the change
// that caused a conflict. It may do so on purpose: a run in which the objects
// have that change from the start shows whether it does.
func (c *checker) checkForeignChange(t *testing.T, r *trial) {
	t.Helper()
	undoing := r.foreignChangeUndoneBy()
	if undoing == nil {
		return
	}

	name := selfComparison(r).Canonical(undoing.Resource + "/" + undoing.Key.String())
	subject := name + " metadata.annotations"
	s := symptom{
		name: "overwritten " + subject,
		text: subject + ": the annotation of the other client is gone; " +
			"read the object again after a conflict",
	}
	if c.ignores(subject) {
		return
	}

	annotated := c.play(t, trialOptions{lastStep: undoing.Step, annotatesAll: true})
	if annotated.removesForeignChangeOf(undoing.Resource) {
		const excuse = "the controller also removes foreign annotations without a conflict"
		c.noteOnce(t, r, excuse, s.name, subject)
		return
	}
	c.raise(t, finding{
		trial:      r,
		step:       undoing.Step,
		comparison: selfComparison(r),
		symptoms:   []symptom{s},
	})
}
