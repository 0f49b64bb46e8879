// Package informer is the informer below package informer, the controller and the tool. It keeps a local
// copy of the objects of one kind, and calls handlers when they change. It works on any watch.Source and
// decodes nothing.
//
// All handlers of an Informer share one list and one watch. Each has its own queue and
// goroutine, so a slow handler delays no other. The queue has a bound: see
// HandlerOptions.MaxPending. A panic of a handler does not affect others.
//
// # Events
//
// A handler gets every change of the Store, in order. Only at the bound of its queue are several
// changes merged into one event. The handler always gets the newest state. Added, Modified and
// Deleted events, applied to an empty map, give the content of the Store.
//
// An object that was deleted and created again, with another UID, gives Deleted and Added
// events, never Modified.
//
// A handler gets an older state only after a complete list: when the server was restored from a
// backup, or when the watch missed a change.
//
// # Scopes
//
// An informer of NewScoped has only some namespaces, and these may change. parts.go has its parts and how they are read,
// placement.go gives each part a watcher, and watcher.go lists and stores it. See docs/decisions/0027-a-scope-of-parts.md.
//
// # Objects
//
// Handlers and the Store return a watch.Object, which is not decoded. Use kube.As to decode it.
//
// Informer.Assume shows a write to the readers of the Store before the watch delivers it. Package factory calls
// it for the writes of the process. If the result of a write is not known, it adds a Doubt instead. Informer.CheckKnown
// tells a reader whether a doubt or a failing watch concerns it, and what to wait for.
//
// The counterpart in client-go is https://pkg.go.dev/k8s.io/client-go/tools/cache#SharedInformer.
package informer
