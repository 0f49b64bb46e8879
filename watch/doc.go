// Package watch has the types that informers, handlers and observers share:
// keys, objects, the types and causes of events, errors, and the status of a
// list and watch.
//
// See
// https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes.
package watch
