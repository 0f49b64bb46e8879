package engine

import (
	"cmp"
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/diff"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// buildRequest makes the program's input.
func (e *Engine) buildRequest(ctx context.Context, r *controller.Reconcile) (*hook.Request, error) {
	object, err := follow.Decode(*r.Kind, r.Object)
	if err != nil {
		return nil, err
	}
	last, _ := follow.Decode(*r.Kind, r.Last) // a malformed last state is left out; the deletion still counts
	if !e.options.ManagedFields {
		unstructured.RemoveNestedField(object, "metadata", "managedFields")
		unstructured.RemoveNestedField(last, "metadata", "managedFields")
	}
	request := &hook.Request{
		Schema: hook.Schema, Type: TypeOf(r), Object: object, Last: last, Attempt: r.Tries, Merged: -1,
		Key: hook.Key{
			APIVersion: r.Kind.GVK.GroupVersion().String(), Kind: r.Kind.GVK.Kind, Resource: r.Key.Resource,
			Namespace: r.Key.Namespace, Name: r.Key.Name,
		},
	}
	for _, c := range r.Causes {
		if c.Kind == nil { // nothing has changed
			c.Old, c.New, c.Type = cmp.Or(r.Object, r.Last), r.Object, watch.EventModified
		}
		if c.New == nil {
			c.Type = request.Type
		}
		request.Causes = append(request.Causes, e.describeCause(&c, r.Kind))
		request.Merged += 1 + c.Merged
	}
	if deadline, ok := ctx.Deadline(); ok {
		request.Deadline = new(deadline.UTC())
	}
	return request, nil
}

// TypeOf returns the type of all changes of a run together.
func TypeOf(r *controller.Reconcile) watch.EventType {
	switch {
	case r.Absence == observe.Unselected:
		return hook.Unselected
	case r.Object == nil:
		return watch.EventDeleted
	case slices.ContainsFunc(r.Causes, func(c observe.Cause) bool { return c.Type == watch.EventAdded }):
		return watch.EventAdded
	}
	return watch.EventModified
}

// describeCause returns a cause as the program gets it.
func (e *Engine) describeCause(c *observe.Cause, kind *kube.Kind) hook.Cause {
	described := hook.Cause{Type: c.Type, Cause: string(c.Reason), Time: c.Received.UTC(), Own: e.IsOwn(c)}
	if c.Reason == observe.ReasonProgram {
		described.Cause = string(observe.ReasonRequeue)
	}
	if newest := cmp.Or(c.New, c.Old); newest != nil {
		described.ResourceVersion = newest.ResourceVersion()
	}
	if c.Type != watch.EventModified {
		return described
	}
	old, _ := follow.Decode(*kind, c.Old) // a state that cannot be read has no diff
	object, _ := follow.Decode(*kind, c.New)
	if object != nil && old != nil {
		described.Diff = new(append([]diff.Change{}, diff.Compare(old, object)...))
	}
	return described
}
