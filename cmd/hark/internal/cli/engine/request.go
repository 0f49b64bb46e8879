package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/diff"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// decoder decodes each state once.
type decoder struct {
	kind *kube.Kind
	done map[*watch.Object]map[string]any
}

// decodeObject decodes a state. Nil stays nil.
func (d *decoder) decodeObject(o *watch.Object) (map[string]any, error) {
	if o == nil {
		return nil, nil
	}
	if known, ok := d.done[o]; ok {
		return known, nil
	}
	var u unstructured.Unstructured
	if err := d.kind.Decode(o, &u); err != nil {
		return nil, err
	}
	if d.done == nil {
		d.done = map[*watch.Object]map[string]any{}
	}
	d.done[o] = u.Object
	return u.Object, nil
}

// buildRequest makes the program's input.
func (e *Engine) buildRequest(ctx context.Context, r *controller.Reconcile) (*hook.Request, error) {
	decoded := decoder{kind: r.Kind}
	object, err := decoded.decodeObject(r.Object)
	if err != nil {
		return nil, err
	}
	last, _ := decoded.decodeObject(r.Last) // a malformed last state is left out; the deletion still counts
	request := &hook.Request{
		Schema: hook.Schema, Type: TypeOf(r), Object: withoutManagedFields(object), Last: withoutManagedFields(last), Attempt: r.Tries, Merged: -1,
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
		request.Causes = append(request.Causes, e.describeCause(&c, &decoded))
		request.Merged += 1 + c.Merged
	}
	if deadline, ok := ctx.Deadline(); ok {
		request.Deadline = new(hook.Time(deadline))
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
func (e *Engine) describeCause(c *observe.Cause, decoded *decoder) hook.Cause {
	described := hook.Cause{Type: c.Type, Cause: string(c.Reason), Time: hook.Time(c.Received), Own: e.IsOwn(c)}
	if c.Reason == observe.ReasonProgram {
		described.Cause = string(observe.ReasonRequeue)
	}
	if newest := cmp.Or(c.New, c.Old); newest != nil {
		described.ResourceVersion = newest.ResourceVersion()
	}
	old, _ := decoded.decodeObject(c.Old) // a state that cannot be read has no diff
	object, _ := decoded.decodeObject(c.New)
	if c.Type == watch.EventModified && object != nil && old != nil {
		described.Diff = new(append([]diff.Change{}, diff.Compare(old, object)...))
	}
	return described
}

// withoutManagedFields returns a copy of an object without managedFields.
func withoutManagedFields(object map[string]any) map[string]any {
	metadata, ok := object["metadata"].(map[string]any)
	if !ok || metadata["managedFields"] == nil {
		return object
	}
	object, metadata = maps.Clone(object), maps.Clone(metadata)
	delete(metadata, "managedFields")
	object["metadata"] = metadata
	return object
}
