// Package watch declares the small types that informers, handlers and controllers
// share: the key of an object, the type and cause of an event, and the errors of
// a watch or a read.
//
// The watch protocol is described in
// https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes.
package watch
