// Package reflector lists and watches a source, and keeps a sink equal to it.
//
// The protocol is a state machine without I/O, clock, lock or goroutine:
// machine.step takes an input, such as an event or a failure, and returns the
// effects to carry out, such as the next request. Reflector.Run does the I/O
// for it. Start reading at reflector.go and machine.go.
//
// # The rules
//
//   - The reflector starts with a streaming list. If that fails, LIST and WATCH
//     follow. If the server refuses the parameters, or does not end the initial
//     events in time, the reflector uses LIST and WATCH from then on.
//   - A broken watch resumes from the last event or bookmark. The initial
//     events of a streaming list do not count.
//   - After a missed or contradictory event the reflector lists again. The
//     pause before such a list grows if these lists are frequent.
//   - 410 Gone: list at the last known version. If that fails too, do a
//     consistent read.
//   - "Too large resource version": do a consistent read.
//   - 429: wait for Retry-After.
//   - After a watch of a second or more the next one starts at once, else after
//     a pause.
//   - If watches fail and lists work, a list follows each failed watch.
//   - If a later page fails, a list without pages follows.
//   - If lists have no version, a list precedes each watch. The drop-ins,
//     which stand in for client-go's informers, differ: see
//     Options.LikeClientGo.
//   - 401, 403, 404 and broken connections: retry with a growing pause. The
//     status has the reason.
//   - After a refused connection the reflector asks for the server's version,
//     which a restore from a backup lowers. If that check fails or takes over a
//     second, it is repeated beside the watch.
//   - After 40 s of failures, whatever their code, the sink is stale: see
//     Status.Stale.
//   - An optional kind counts as synced while it is missing or forbidden: see
//     Options.OnUnavailable.
//
// # Catching up
//
// CatchUp proves that the sink is current, without a list. The machine asks for
// the server's version by a list of one object, and lets a watch of 3 s reach
// it: the server sends a bookmark 2 s before a watch ends. A consistent list
// takes the place of the proof:
//
//   - if that list is small, and so quicker;
//   - if a list is due anyway, or the server was unreachable since the last one;
//   - if the versions are not numbers, do not rise, or have gone back;
//   - if a request fails, except by 429;
//   - if no bookmark reaches the version. Then no proof is tried for an hour;
//   - if the watch is still behind after 10 s, or after the time that the last
//     list took.
//
// See https://kubernetes.io/docs/reference/using-api/api-concepts/.
package reflector
