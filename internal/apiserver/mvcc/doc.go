// Package mvcc keeps versions of objects for harktest's API server, as etcd
// does for a real one (multi-version concurrency control). One version number,
// which clients see as the resourceVersion, increases with every change. For
// each resource, such as "pods", the store keeps the newest state and a limited
// window of past events. Older states and watches are read from this window.
// The package knows neither HTTP nor Kubernetes objects. It starts no goroutine
// and reads no clock.
//
// The state of a resource is a persistent tree: a write makes a new tree, which
// shares most of its nodes with the old one. Each event in the window keeps the
// tree as it was after that event. So a list at an older version costs no more
// than a list at the newest one, and a snapshot is read without a lock.
//
// A watch is a cursor in the window, without a buffer of its own. If it has too
// many unread events, Poll returns ErrOverrun and the watch must be closed, as
// a real server closes slow watches. A slow watch never delays a write.
package mvcc
