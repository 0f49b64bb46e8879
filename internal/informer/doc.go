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
// # Scope
//
// Every informer has a Scope: all namespaces, named ones, a set that changes, the shards of the process, or a
// combination. The scope consists of parts, and each part is stored by one watcher. Package placement is the state machine
// that decides this, and describes the states of a part.
//
// A part that enters is listed. Then it becomes readable at once, and handlers get its objects as Added events with
// watch.CauseScope. A part that leaves stays readable while it is pinned: see Informer.Pin. Then handlers get its objects
// as Deleted events with that cause. These are no deletions.
//
// # The path of a change
//
//	listwatch   sends the requests, and cuts the responses into objects
//	reflector   decides when to list and when to watch
//	watcher.go  drops the objects of other parts
//	sink.go     changes the store, and adds the change to the queue of each handler (packages store and delta)
//	call.go     calls the handler
//
// # Objects
//
// Handlers and the Store return a watch.Object, which is not decoded. Use kube.As to decode it.
//
// Informer.Assume shows a write to the readers of the Store before the watch delivers it. Package factory calls
// it for the writes of the process. If the result of a write is not known, it adds a Doubt instead. Informer.BeginRead
// tells a reader whether a doubt or a failing watch concerns it, and what to wait for.
//
// The counterpart in client-go is https://pkg.go.dev/k8s.io/client-go/tools/cache#SharedInformer.
package informer
