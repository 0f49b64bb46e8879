package informer

import (
	"context"

	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/watch"
)

// FollowNamespaces keeps a set equal to the objects of an informer of
// Namespaces, until ctx ends. This is how the scope of other informers follows
// a label selector. The caller runs the informer of Namespaces.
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

	// The set is incomplete until the handler has seen the whole first list.
	if handler.WaitSync(ctx) == nil {
		set.MarkKnown()
	}

	<-ctx.Done()
	handler.Close()
	<-handler.Done()
}
