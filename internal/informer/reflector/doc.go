// Package reflector lists and watches the objects of one kind, and keeps a copy
// of them up to date. The source is where the objects come from, usually an API
// server. The sink holds the copy, and is usually an informer's store.
//
// The protocol is a state machine without I/O, clock, lock or goroutine:
// machine.step takes an input, such as an event or a failure, and returns the
// effects to carry out, such as the next request. Reflector.Run does the I/O
// for it. Start reading at reflector.go and machine.go.
//
// # Listing
//
// A list takes one of two forms. A streaming list is a watch that begins with
// an ADDED event for each object. The older form is a LIST request for each
// page, followed by a WATCH. A list of either form is consistent if it names no
// resourceVersion, so that the server returns its newest state.
//
//   - By default, the reflector starts with a streaming list, and falls back to
//     LIST if that fails. If the server refuses the parameters, or does not end
//     the initial events in time, the reflector uses LIST from then on.
//   - If a page after the first fails, the next list asks for all objects at
//     once.
//   - Some aggregated servers return lists without a version, from which no
//     watch can resume. A list then precedes each watch, except with
//     Options.LikeClientGo.
//
// # Recovering
//
//   - A broken watch resumes from the last event or bookmark. The initial
//     events of a streaming list do not count, because they come in any order.
//   - The next watch starts at once if the last one was open for 5 s, or for a
//     second if it ended without an error from the server. Otherwise a pause
//     comes first.
//   - After an event that is unreadable or contradicts the sink, the reflector
//     lists again. The pause before such a list grows if they are frequent.
//   - After 410 Gone, it lists at the last known version. If the server refuses
//     that version too, or calls it too large, a consistent list follows.
//   - After 429, it waits for Retry-After. After 401, 403, 404 and broken
//     connections, it retries with a growing pause. Status.Reason has the
//     error.
//   - If watches keep failing while lists work, a list follows each failed
//     watch. With Options.LikeClientGo, it follows most failures at once.
//   - A refused connection may mean that the server is being restored from a
//     backup, which lowers its version. So the reflector checks that version
//     before it watches again, except with Options.LikeClientGo. After a long
//     outage of any kind, it checks with that option too: see check.go.
//   - If requests keep failing, by default for 40 s, the sink is marked as
//     stale: see Status.Stale.
//   - An optional kind counts as synced while it is missing or forbidden: see
//     Options.OnUnavailable.
//
// # Catching up
//
// CatchUp proves that the sink is current, if possible without a list. The
// machine asks for the server's version by a list of one object, and lets a
// watch of 3 s reach that version: the server sends a bookmark 2 s before a
// watch ends. A consistent list takes the place of this proof:
//
//   - if that list is small, and so quicker;
//   - if a list is planned anyway, or the server was unreachable since the last
//     one;
//   - if watches are failing, or the kind has no bookmarks;
//   - if the versions are not numbers, do not rise, or have gone back;
//   - if a request fails, except that a 429 is retried for a while;
//   - if no bookmark reaches the version. Then no proof is tried for an hour;
//   - if the watch is still behind after 10 s, or after the time that the last
//     list took if that is longer.
//
// See https://kubernetes.io/docs/reference/using-api/api-concepts/.
package reflector
