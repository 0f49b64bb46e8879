// Package watch has the types that informers, sources and handlers share: objects, events,
// errors, and the options and status of a list and watch.
//
// See https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes.
package watch
