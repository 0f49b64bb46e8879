// Package dropin puts Hark's informer behind the interfaces of client-go.
// Packages clientgo and harkctrl offer it. Here client-go's contract holds, and
// not the rules of Hark's own API: see
// contributing/decisions/0020-the-drop-in-informer.md.
//
// The path of a change:
//
//	source.go     sends the reflector's requests through the user's ListerWatcher
//	response.go   reads the response, or takes the ListerWatcher's decoded objects
//	encoder.go    calls the transform, and writes its result as compact bytes
//	(informer)    stores these, and queues an event for each handler
//	handler.go    calls the user's handler with the decoded object
//
// indexer.go and read.go serve the reads, and writes.go shows them the writes
// of the process.
package dropin
