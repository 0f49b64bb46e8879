// Package informer caches Kubernetes objects and calls your event handlers when
// they change. To save memory, it stores the objects as compact bytes and
// decodes them when they are read. It works with built-in kinds and custom
// resources, and needs no generated informers or listers.
//
// Create a [Factory], get an informer from it with [For], add a [Handler], and
// call [Factory.Run].
//
// Informers from the same factory share one watch and one cache if they select
// the same objects. To share them with controllers as well, set
// [github.com/gocampus/hark.CacheOptions.Factory].
//
// # The path of an update
//
//	Watch → Reflector → Store → DeltaFIFO → handler → queue → worker
//
// The Reflector reads an event from the watch, updates the Store, and pushes
// the change into each handler's DeltaFIFO. The handler's goroutine pops the
// change and calls your function, which usually adds the object's key to a work
// queue. To follow these calls in the source, start at
// [github.com/gocampus/hark/internal/informer].
//
// # Events
//
// Each handler has its own DeltaFIFO and goroutine, so a slow handler does not
// delay the others. A handler receives every change to the store, in order,
// unless it falls so far behind that its DeltaFIFO fills up (see
// [Handler].MaxPending). Changes to the same object are then merged, so the
// handler still ends up with the newest state.
//
// If an object is deleted and then recreated under the same name, handlers see
// a deletion followed by an addition, never an update.
//
// A handler normally never sees an object go back to an older state. That can
// happen only after a relist, if the server was restored from a backup or the
// watch missed a change.
//
// # Reading your own writes
//
// If you create your clients from
// [github.com/gocampus/hark/kube.Client.Config], reads show their writes
// immediately, even when the watch is lagging. Some writes, such as evictions,
// don't return the updated object, so a read of that object blocks briefly
// until the result is known. Handlers are still called only when the watch
// delivers the change. For the details and limits, see
// https://github.com/gocampus/hark/blob/main/docs/guide/reads.md.
//
// The counterpart in client-go is https://pkg.go.dev/k8s.io/client-go/informers.
package informer
