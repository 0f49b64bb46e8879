// Package placement decides which watch stores each part of an informer's
// scope, and when readers may use it. The scope is what the informer caches at
// the moment, and may change while it runs. A part of it is a namespace, a
// shard (the objects that belong to one Lease), or all selected objects.
//
// The package is a state machine without I/O, clock, lock or goroutine. Each
// input returns the effects that the informer must carry out. Machine shows an
// example, and the scenarios in testdata show more.
//
// The invariant: a part is readable only if one watch has stored a complete
// list of it, and every event since. For an optional kind, the answer that it
// is missing or forbidden counts as such a list.
//
// # The states of a part
//
//	Absent   It is not in the scope. Entering gives it a watch, and makes it
//	         Waiting.
//	Waiting  Its watch ignores its events. The next list of that watch makes it
//	         Initial or Listing. If the shared watch is already running, the
//	         part is Joining instead. If the watch has found its optional kind
//	         unavailable, the part is Ready at once.
//	Initial  The informer's first lists store its objects, and handlers get
//	         each at once. The end of the list makes it Ready. If the informer
//	         is synced without it, it is dropped and Waiting again.
//	Listing  A later list stores its objects, but nobody sees them. The end of
//	         the list makes it Ready.
//	Joining  Its namespace is listed alone, while the shared watch keeps its
//	         events. That makes it Ready. After a failure it is Waiting, with a
//	         watch of its own. A list of the shared watch replaces the join.
//	Ready    It is readable, and reconciles may start. It stays so when its
//	         watch fails or lists again.
//	Leaving  It is readable, but only for the reads and reconciles that have
//	         begun. When they have ended, it is dropped and Absent. If it
//	         enters again before that, it is Ready.
//
// Leaving the scope makes a Ready part Leaving, and drops any other one at once.
//
// Readable means complete, not current. Whether a watch is stale, or lacks a
// write of this process, is not tracked here. The informer checks that for
// each read: see Informer.BeginRead.
//
// # Watches
//
// A part has a watch of its own namespace, or is on the shared watch of all
// namespaces: see Sharing. Two watches have no common order of events, so
// switching between them could lose or repeat a change. A readable part
// therefore never moves. If the server forbids the shared watch, its parts
// become Leaving although they are in the scope, and each then enters again
// with a watch of its own.
//
// Readers must not see a part go back in time either. So a part that has been
// on another watch does not use a list that may be older than what that watch
// has shown.
//
// # Synced
//
// The informer is synced when two conditions hold. First, no part waits for a
// list, except on a watch that is known to fail: see Failure. Second, at least
// one part is readable, or the scope is empty. So one forbidden namespace stops
// no other, but an informer that may read nothing is never synced.
package placement
