// Package service implements the Kubernetes API of the server, without HTTP:
// create, update, patch, delete, list and watch for every kind. Package httpapi
// calls it for each request. Tests and simulated controllers reach it directly.
// Most of its errors are apimachinery's *errors.StatusError, with the messages
// of a real server.
//
// Each verb has a file of its own. Creations and updates share these steps:
//
//	defaults.go       set the defaults
//	fieldmanager.go   record who owns which field
//	readonly.go       undo the changes that the endpoint does not allow
//	metadata.go       set the server's metadata
//	prepare.go        set the server's other fields
//	validate.go       check the result
//	commit.go         store it
//
// The word "version" has three uses here. An API version, such as apps/v1, is
// part of a kind.Kind. A resourceVersion is a number that the store counts up
// with each change. An object.Version is one object at one resourceVersion.
//
// The files definition*.go serve CustomResourceDefinitions, which the code calls
// definitions or CRDs.
package service
