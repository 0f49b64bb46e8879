// Package tour plays "hark demo". It shows live how a controller handles
// changes, on an API server inside the process. Then it compares Hark's
// informer with client-go's.
//
// All parts are real: HTTP requests, package kube, informers, work queues and
// worker pools. The printed numbers are measured. Each step begins when the step
// before has been shown.
package tour
