// Package store holds the objects that one watch of an informer has delivered:
// the newest version of each, with indexes.
//
// A Store has one Writer and any number of readers. Reads return snapshots.
// writer.go and plan.go store single events, and list.go stores a whole list.
//
// A process should see its own writes, even if the watch is behind. So
// Writer.Assume adds the server's response to a write to the overlay, which
// readers see on top of the objects from the watch. The response is dropped
// when the watch reaches its version. AssumeAbsence and AssumeRemoval hide
// objects that are gone. See overlay.go and tombstone.go.
package store
