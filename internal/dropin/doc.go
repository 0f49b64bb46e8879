// Package dropin puts Hark's informer behind the interfaces of client-go, so
// that it can replace client-go's informer in an existing program. Users reach
// it through the packages clientgo and harkctrl. Where the rules of Hark's own
// API differ from client-go's contract, this package follows client-go: see
// contributing/decisions/0020-the-drop-in-informer.md.
//
// The path of a change:
//
//	source.go     sends the reflector's requests through the user's ListerWatcher
//	response.go   reads the response, or takes the ListerWatcher's decoded objects
//	prefetch.go   reads and decodes a list ahead, on other cores
//	decode.go     decodes an object of the response, as client-go would
//	encoder.go    calls the transform, and writes its result as compact bytes
//	payload.go    marks Secrets and text, and keeps decoded what does not shrink
//	transform.go  knows the transforms whose result needs no check
//	stream.go     hands these to the reflector, or deals with the failure
//	(informer)    stores them, and queues an event for each handler
//	handler.go    calls the user's handler with the decoded object
//
// indexer.go and read.go serve the reads. If the program asks for it, writes.go
// lets them see what the process has just written (read-your-writes).
//
// Two terms describe how a response is read:
//
//   - A ListerWatcher is direct if it returns the server's objects as they are,
//     as a generated client does: see [Direct].
//   - The HTTP transport lends the body of a response when it hands that to the
//     informer instead of to client-go, so that the informer can decode one object
//     at a time: see [LendBodies]. That is possible only for a direct ListerWatcher.
//
// Package wire defines the terms payload and pin.
package dropin
