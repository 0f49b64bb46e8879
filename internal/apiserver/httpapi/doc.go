// Package httpapi is the HTTP layer of harktest's API server. It reads
// requests, calls package service, which holds the objects and the rules of the
// API, and writes responses in the format that the client accepts. It also
// carries out faults: the errors, delays and damaged events that a test has
// asked for with harktest.Server.Inject. Package fault decides which requests
// they affect.
//
// A request passes through these files:
//
//	handler.go, request.go        parse its path, and record it
//	access.go                     check its origin and its token
//	faults.go                     delay it or let it fail, if a test asked for that
//	route.go                      find the function that serves it
//	verbs.go, list.go, watch.go   call the service
//	media.go, respond.go          choose a format, and write the response
package httpapi
