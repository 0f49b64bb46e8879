// Package compat runs Hark and client-go side by side in the same situations. It has only tests.
//
// In each situation a Controller must
//
//   - sync whenever client-go's informer does, and end equal to a fresh list;
//   - see the first list and each change at most 2 s or 20 % later;
//   - get and keep a Lease whenever client-go's elector does;
//   - send at most twice as many requests, discovery included;
//   - stop at once;
//   - log no warning if the cluster is healthy.
//
// A situation also fails if client-go does not work in it, unless it says so. Two do: nginx with its
// defaults, and a credential plugin that never answers. There Hark must still sync if client-go does so within
// 50 s, and may send 6 requests and one more for each 20 s.
//
// A delay lasts from the start or a write until user code sees it. Each is compared with client-go's for the same
// change, and the larger margin counts. Where random pauses decide, 20 clients of each side run, and the longest
// delays of any change are compared. On a busy machine, each limit in real time grows by the longest time that a
// small request to the same server has taken meanwhile.
//
// A real server takes a different time for each restart, so these situations have fixed limits: Hark must see the
// next change within 30 s and the margin, and may send two more requests for each second of the outage. The
// situations in virtual time compare how fast both sides recover.
//
// Without -short, the situations in virtual time also run with the drop-in informer in place of the Controller. Its log is
// not checked (difference: logs).
//
// "go test" runs the situations in virtual time. "make compat" adds those with real servers and
// proxies: see run.sh.
package compat
