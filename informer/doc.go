// Package informer keeps local copies of Kubernetes objects, and calls handlers
// when they change. It works for any Go type. Make a [Factory], get an informer
// from it with [For], add a [Handler], and call [Factory.Run].
//
// All users of one kind and selection share one list, one watch and one store.
// A [github.com/gocampus/hark.Controller] is such a user too: see
// hark.CacheOptions.Factory.
//
// # The path of an update
//
//	Watch → Reflector → Store → DeltaFIFO → handler → queue → worker
//
// Reflector.Run reads an event from the watch and calls Apply, which changes
// the Store and pushes the change into the DeltaFIFO of each handler. The
// handler's goroutine pops it and calls your function, which adds a key to the
// queue. [github.com/gocampus/hark/internal/informer] lists these calls with
// their files.
//
// # Events
//
// Each handler has its own DeltaFIFO and goroutine, so a slow handler delays no
// other. A handler gets every change of the store, in order. Several changes
// are merged into one event only if the DeltaFIFO is full: see
// Handler.MaxPending. The handler always gets the newest state.
//
// An object that was deleted and created again, with another UID, causes a
// deletion and an addition, never an update.
//
// A handler can get a state that is older than the previous one only after a
// relist: when the server was restored from a backup, or when the watch missed
// a change.
//
// # Own writes
//
// Make your clients from kube.Client.Config. Reads then show each successful
// write at once, however late the watch is. If the response to a write lacks
// the new state, as for an eviction, reads of that object block for a moment.
// Handlers get the change from the watch. See
// https://github.com/gocampus/hark/blob/main/docs/guide/reads.md.
//
// The counterpart in client-go is https://pkg.go.dev/k8s.io/client-go/informers.
package informer
