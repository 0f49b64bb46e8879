// Package listwatch sends the lists and watches of a reflector to an API
// server, and reads the responses without decoding the objects. It falls back
// to plainer requests where a server or a proxy needs that. It also knows which
// objects its selectors select.
package listwatch
