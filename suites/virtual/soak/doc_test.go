// Package soak is a test. It changes objects on an API server at random, with random faults, and
// compares informers and their handlers with a model. suites/virtual/simulation tests controllers.
//
//	make soak SOAK=10m
//	HARK_SEED=42 go test ./suites/virtual/soak -v -episodes 1
//
// An episode is one server with its clients, in virtual time. In every other episode the server also
// has faults that a client cannot notice, such as a missing event; then all informers list again at
// the end. After the last fault these must hold:
//
//   - Each store has the objects that the server has.
//   - The events of each handler lead to the content of its store.
//   - No handler got an older version of an object, unless the server was restored.
//   - No goroutine is left.
package soak
