package harktest

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/internal/apiserver/httpapi"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file tests how a controller under Check handles a conflict. Just before
// one of its writes, another client adds an annotation to the object: the
// foreign change. A correct controller reads the object again, and so keeps the
// annotation. One that retries its stale copy with the new resourceVersion
// overwrites it.

// causeConflict changes the object of a request as another client would, so
// that the resourceVersion in the request is out of date. It does nothing if
// the server does not have the object.
func (r *trial) causeConflict(info httpapi.RequestInfo) {
	kind := r.server.service.ServedKind(info.GVR())
	if kind == nil {
		return
	}

	change := addForeignAnnotation
	if r.conflictsByVersion {
		// Touch gives the object a new resourceVersion even if nothing changes.
		change = func(metav1.Object) {}
	}

	target := service.Target{
		Kind:      kind,
		Namespace: info.Namespace,
		Name:      info.Name,
		Author:    service.Cluster,
	}
	// The error is ignored: if the object is gone, the controller's write fails
	// anyway.
	_ = r.server.service.Touch(target, change)
}

// addForeignAnnotation makes the foreign change. The value is the object's UID,
// because a controller may copy the annotations of an owner to its child, and
// that must not look as if it had kept those of the child.
func addForeignAnnotation(o metav1.Object) {
	o.SetAnnotations(labels.Merge(o.GetAnnotations(),
		labels.Set{history.ForeignAnnotation: string(o.GetUID())}))
}

// undoesForeignChange reports whether c is a write by the controller that
// removes or replaces the annotation of addForeignAnnotation.
func undoesForeignChange(c history.Change) bool {
	isUpdate := c.Old != nil && c.New != nil
	if c.Author != service.Controller || !isUpdate {
		return false
	}

	before := c.Old.Meta().GetAnnotations()[history.ForeignAnnotation]
	after := c.New.Meta().GetAnnotations()[history.ForeignAnnotation]
	return before == string(c.Old.Meta().GetUID()) && after != before
}

// firstUndoing returns the first write that undoes the foreign change in an
// object of a resource, or nil.
func (r *trial) firstUndoing(resource string) *history.Change {
	for _, c := range r.history.Changes {
		if c.Resource == resource && undoesForeignChange(c) {
			return &c
		}
	}
	return nil
}

// checkForeignChange raises an alarm if the controller has undone the foreign
// change in a run with a conflict.
//
// Some controllers remove unknown annotations on purpose, which is no lost
// update. To find out, checkForeignChange plays a run without a conflict, in
// which all objects have the annotation from the start. If the controller
// removes it there too, the result is only a note.
func (c *checker) checkForeignChange(t *testing.T, run *trial) {
	t.Helper()
	if run.plan.fault != conflict {
		return
	}
	undoing := run.firstUndoing(run.plan.request.mainResource())
	if undoing == nil {
		return
	}

	name := selfComparison(run).Canonical(undoing.Resource + "/" + undoing.Key.String())
	subject := name + " metadata.annotations"
	if c.ignores(subject) {
		return
	}
	s := symptom{
		name: "overwritten " + subject,
		text: subject + ": the annotation of the other client is gone; " +
			"read the object again after a conflict",
	}

	annotated := c.play(t, trialOptions{lastStep: undoing.Step, annotatesAll: true})
	if annotated.firstUndoing(undoing.Resource) != nil {
		const excuse = "the controller also removes foreign annotations without a conflict"
		c.noteOnce(t, run, excuse, s.name, subject)
		return
	}
	c.raise(t, finding{
		trial:      run,
		step:       undoing.Step,
		comparison: selfComparison(run),
		symptoms:   []symptom{s},
	})
}
