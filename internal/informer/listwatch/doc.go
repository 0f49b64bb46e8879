// Package listwatch sends the lists and watches of a reflector to an API
// server, and reads the responses without decoding the objects. The reflector
// decides when to send which request, and a Source sends it. Where a server or
// a proxy refuses a request, the Source falls back to a plainer one. A
// Selection applies the same selectors locally, for objects that do not come
// from a watch.
//
// A request passes through these files:
//
//	source.go     List and Watch choose its parameters
//	discovery.go  handles a kind or version that the server no longer serves
//	optional.go   does that for a kind that need not be installed
//	fallback.go   leaves out parameters that a server or proxy refuses
//	open.go       sends it, and checks the status of the response
//	body.go       frees the connection when the response ends
//	stream.go     splits the response into objects or events
package listwatch
