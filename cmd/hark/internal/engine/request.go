package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// buildRequest converts a reconcile and its related objects to the JSON
// document that the program reads. runProgram calls it once the objects are
// known to be up to date. It fails if one that the program needs cannot be
// decoded.
func (e *Engine) buildRequest(
	ctx context.Context, r *controller.Reconcile, groups []relatedGroup,
) (*hook.Request, error) {
	object, err := e.decode(*r.Kind, r.Object)
	if err != nil {
		return nil, err
	}

	// If the last state cannot be decoded, only a cleanup fails, because its
	// object still exists and can be repaired. Any other removal runs without the
	// last state, since a retry would get the same bytes.
	last, err := e.decode(*r.Kind, r.Last)
	if err != nil && e.isCleanup(r) {
		return nil, err
	}

	request := &hook.Request{
		Schema:  hook.Schema,
		Type:    TypeOf(r),
		Object:  object,
		Last:    last,
		Attempt: r.Tries,
		Key:     requestKey(r.Kind, r.Item),
	}
	if err := e.addRelatedTo(request, groups); err != nil {
		return nil, err
	}
	e.addCausesTo(request, r)

	if deadline, ok := ctx.Deadline(); ok {
		request.Deadline = new(deadline.UTC())
	}
	return request, nil
}

// addCausesTo sets the Causes and Merged of a request.
func (e *Engine) addCausesTo(request *hook.Request, r *controller.Reconcile) {
	changes := 0
	for _, c := range r.Causes {
		// A cause without a change, such as a requeue, is shown as a
		// modification that changes nothing.
		if !namesObject(&c) {
			c.Old = cmp.Or(r.Object, r.Last)
			c.New = r.Object
			c.Type = watch.EventModified
		}

		// The watch reports each removal as a deletion, but the object may only
		// have left the selectors.
		if c.New == nil && !isRelated(&c, r) {
			c.Type = request.Type
		}
		request.Causes = append(request.Causes, e.describeCause(&c, r))
		changes += 1 + c.Merged
	}

	// Merged counts the changes beyond the first. There is always one, because
	// beginRun gives each run a cause.
	request.Merged = changes - 1
}

// isCleanup reports whether a reconcile is a cleanup: the run for a deleted
// object, after whose success the finalizer is removed.
func (e *Engine) isCleanup(r *controller.Reconcile) bool {
	return e.options.Finalizer != "" && r.Absence == telemetry.Deleted
}

// TypeOf returns the one event type that sums up all changes of a run. For
// example, an object that was created and then updated counts as added.
func TypeOf(r *controller.Reconcile) watch.EventType {
	isCreation := func(c telemetry.Cause) bool {
		return c.Type == watch.EventAdded && !isRelated(&c, r)
	}

	switch {
	case r.Absence == telemetry.Unselected:
		return hook.Unselected
	case r.Object == nil:
		return watch.EventDeleted
	case slices.ContainsFunc(r.Causes, isCreation):
		return watch.EventAdded
	}
	return watch.EventModified
}

// describeCause returns a cause as the program gets it.
func (e *Engine) describeCause(c *telemetry.Cause, r *controller.Reconcile) hook.Cause {
	described := hook.Cause{
		Type:  c.Type,
		Cause: string(c.Reason),
		Time:  c.Received.UTC(),
		Own:   e.manager.learnExactAuthor(c) == Own,
	}

	// ReasonProgram comes from Engine.Requeue, as when a person asks for a run on
	// the dashboard. The program sees that as a requeue.
	if c.Reason == telemetry.ReasonProgram {
		described.Cause = string(telemetry.ReasonRequeue)
	}
	if newest := cmp.Or(c.New, c.Old); newest != nil {
		described.ResourceVersion = newest.ResourceVersion()
	}
	if isRelated(c, r) {
		described.Key = new(requestKey(c.Kind, c.Key))
	}

	// Only a modification of the object itself has a diff, and only if both
	// states can be decoded.
	if c.Type != watch.EventModified || described.Key != nil {
		return described
	}
	old, _ := follow.Decode(*r.Kind, c.Old)
	object, _ := follow.Decode(*r.Kind, c.New)
	if object != nil && old != nil {
		// The copy is never nil, so an empty diff is written as [].
		described.Diff = new(append([]diff.Change{}, diff.Compare(old, object)...))
	}
	return described
}

// isRelated reports whether a cause is the change of another object.
func isRelated(c *telemetry.Cause, r *controller.Reconcile) bool {
	return namesObject(c) && (c.Key != r.Item || c.Kind.String() != r.Key.Resource)
}

func requestKey(kind *kube.Kind, k watch.Key) hook.Key {
	return hook.Key{
		APIVersion: kind.GVK.GroupVersion().String(),
		Kind:       kind.GVK.Kind,
		Resource:   kind.String(),
		Namespace:  k.Namespace,
		Name:       k.Name,
	}
}

// addRelatedTo adds the objects of --related and --related-optional to a
// request. It fails if an object cannot be decoded, because the program would
// take an omitted object for one that does not exist.
func (e *Engine) addRelatedTo(request *hook.Request, groups []relatedGroup) error {
	request.Related = map[string][]json.RawMessage{}
	request.Optional = map[string]map[string][]json.RawMessage{}

	previous := e.lastRelated.Load()
	encoded := encodedObjects{}
	for _, g := range groups {
		// A required kind goes into Related[relation], and an optional one into
		// Optional[relation][kind].
		lists := request.Related
		name := string(g.relation)
		if g.optional != "" {
			if request.Optional[name] == nil {
				request.Optional[name] = map[string][]json.RawMessage{}
			}
			lists = request.Optional[name]
			name = g.optional
		}

		// Several groups may share a list. The program sees null if any of them has
		// found an optional kind to be missing on the server, and [] if there are
		// merely no objects.
		list, exists := lists[name]
		isKnownMissing := exists && list == nil
		if g.isMissing || isKnownMissing {
			lists[name] = nil
			continue
		}

		if !exists {
			list = []json.RawMessage{}
		}
		for _, o := range g.objects {
			object, err := e.encodeRelated(g.kind, o, previous)
			if err != nil {
				return fmt.Errorf("related %s %s: %w", g.kind, o.Key(), err)
			}
			encoded[o] = object
			list = append(list, object)
		}
		lists[name] = list
	}

	e.lastRelated.Store(&encoded)
	return nil
}

// encodedObjects holds the related objects of one request as the program gets them.
// The next request often has the same, for example with the relation All.
type encodedObjects map[*wire.Object]json.RawMessage

// encodeRelated returns a related object as the program gets it. previous may be nil.
func (e *Engine) encodeRelated(
	kind kube.Kind, o *wire.Object, previous *encodedObjects,
) (json.RawMessage, error) {
	if previous != nil && (*previous)[o] != nil {
		return (*previous)[o], nil
	}

	object, err := e.decode(kind, o)
	if err != nil {
		return nil, err
	}
	return hook.Encode(object)
}

// decode returns an object as the program gets it, or nil if o is nil.
func (e *Engine) decode(kind kube.Kind, o *wire.Object) (map[string]any, error) {
	object, err := follow.Decode(kind, o)
	if !e.options.ManagedFields {
		unstructured.RemoveNestedField(object, "metadata", "managedFields")
	}
	return object, err
}
