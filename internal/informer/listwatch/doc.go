// Package listwatch sends the lists and watches of a reflector to an API
// server, and reads the responses without decoding the objects. It falls back
// to plainer requests where a server or a proxy needs that. It also knows which
// objects its selectors select.
//
// A request passes through these files:
//
//	source.go     List and Watch choose its parameters
//	discovery.go  handles a kind or version that the server no longer serves
//	fallback.go   leaves out parameters that a server or proxy refuses
//	open.go       sends it, and checks the status of the response
//	stream.go     splits the response into objects or events
package listwatch
