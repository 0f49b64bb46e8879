// Package watch defines the types that informers, event handlers and
// controllers have in common. A [Key] identifies an object, and [EventType] and
// [Cause] describe an event. [NotYetError] reports a read that the cache cannot
// answer yet.
//
// The watch protocol is described in
// https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes.
package watch
