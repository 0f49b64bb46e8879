package informer

import (
	"context"

	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/watch"
)

// FollowNamespaces lets the scope of other informers follow a label selector.
// namespaces is an informer of the Namespace objects that match the selector,
// and the caller must run it. FollowNamespaces adds their names to set, and
// removes them again when they are deleted or stop matching.
//
// It blocks until ctx ends, unless namespaces has stopped before the call.
func FollowNamespaces(ctx context.Context, namespaces *Informer, set *scope.NamespaceSet) {
	update := func(e Event) {
		// Without the copy, the name would keep the object's bytes in memory.
		name := e.Key.Clone().Name
		switch e.Type {
		case watch.EventAdded:
			set.Add(name)
		case watch.EventDeleted:
			set.Remove(name)
		}
	}
	handler, err := namespaces.Handle(update, HandlerOptions{Name: "scope"})
	if err != nil {
		return // the informer has stopped
	}

	// The set is incomplete until the handler has seen the whole first list, and
	// the informers that use it wait until it is marked as known. If the wait
	// fails, ctx has ended or namespaces has stopped, so the set stays unknown.
	if handler.WaitSync(ctx) == nil {
		set.MarkKnown()
	}

	// Wait for the last call of update, so that set does not change after the
	// return.
	<-ctx.Done()
	handler.Close()
	<-handler.Done()
}
