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
// A situation also fails if client-go does not work in it, unless it says so.
//
// "go test" runs the situations in virtual time. "make compat" adds those with real servers and
// proxies: see run.sh.
package compat
