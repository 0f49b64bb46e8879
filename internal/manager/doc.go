// Package manager implements the root package, hark, which adds the Go types
// and the documentation for users.
//
// Package controller, called the "core" here, queues keys and runs workers.
// This package assembles a whole controller around it: informers, a cache to
// read from, the finalizer, leader election and logging.
//
//   - A [Manager] starts and stops controllers, and lets them share informers.
//   - A [Controller] is assembled in controller.go and runs in run.go.
//     informers.go starts its informers, and sources.go routes their events.
//   - A [Watch] selects objects, and maps their events to keys. The "primary"
//     Watch selects the objects that the controller reconciles.
//   - A [Cache] finds the watched kinds by Go type, and read.go reads them.
//
// None of these types has a type parameter. The functions in callbacks.go adapt
// the user's typed callbacks to them.
package manager
