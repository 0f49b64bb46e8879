// Package store keeps the newest version of every object of one kind, with
// indexes.
//
// A Store has one Writer and any number of readers. Reads return snapshots.
//
// Writer.Assume adds the server's response to a write, so that reads see the
// write before the watch delivers it. The response is dropped when the watch
// reaches its version. AssumeAbsence and AssumeRemoval do the same for objects
// that are gone.
package store
