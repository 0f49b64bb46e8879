// Package informer keeps a local copy of the objects of one kind, and calls
// handlers when they change. It decodes nothing. The public package informer,
// the controller, the drop-in and the tool are all built on its one Informer.
//
// # The path of an update
//
// One goroutine takes an event from the network to the DeltaFIFO of each handler:
//
//	Watch      listwatch/stream.go     watchStream.Next cuts the next event out of the response
//	Reflector  reflector/reflector.go  Reflector.Run gets it from loop.nextEvent, and passes it to loop.step
//	           reflector/watching.go   machine.step leads to handleEvent and handleChange, which asks for "apply"
//	           reflector/reflector.go  loop.applyEvent calls Sink.Apply
//	Store      sink.go                 watcher.Apply leads to storeAndNotify, which calls store.Writer.Store,
//	DeltaFIFO  delta/fifo.go           and then FIFO.Push for each handler; watcher.Flush wakes them
//
// The machine is the part of the Reflector that decides. It has no I/O, and
// returns "effects" for the loop to carry out.
//
// Each handler has a goroutine of its own, and so has each worker. Their paths
// are from the root of the repository:
//
//	handler    internal/informer/handler.go  Handler.run calls FIFO.Pop, and then the handler's function
//	           informer/handler.go           dispatch calls your OnUpdate or OnKey, which calls Queue.Add
//	queue      workqueue/queue.go            Queue.AddWith finds the one entry of the key
//	           workqueue/schedule.go         request, requestNow and makeDue queue it, unless a worker has it
//	worker     workqueue/worker.go           worker.run calls Queue.GetContext, your function, and Queue.Done
//
// In a controller, the handler's function is handleEvent in
// internal/controller/events.go, and the worker's function is reconcile in
// internal/controller/reconcile.go.
//
// In client-go one DeltaFIFO lies before the Store. Here each handler has one
// behind it, so a slow handler delays neither the Store nor another handler.
//
// # What serves the path
//
//	read.go, store.go     reads; read.go says when one waits
//	list.go, resync.go    the first list and relists; resyncs
//	stale.go, catchup.go  a Store that is behind the server: failures, restores and failovers
//	writes*.go, writes/   own writes, which readers see before the watch delivers them
//	scope*.go, scope/     namespaces and shards that come and go
//	encoding/             the forms of an object: bytes, views and decoded values
//	unchecked.go          client-go's way to change a Store, for the drop-in
//
// # Events
//
// A handler gets every change of the Store, in order. Only at the bound of its
// FIFO are several changes merged into one event: see
// HandlerOptions.MaxPending. An object that was deleted and created again gives
// Deleted and Added, never Modified. A handler gets an older state only after a
// complete list: when the server was restored from a backup, or when the watch
// missed a change.
//
// The counterpart in client-go is
// https://pkg.go.dev/k8s.io/client-go/tools/cache#SharedInformer.
package informer
