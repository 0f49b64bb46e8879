// Package tour plays "hark demo". It shows live how a controller handles
// changes, on an API server inside the process. Then it compares Hark's
// informer with client-go's.
//
// The demo consists of seven parts, which the type player plays in this order:
//
//   - pod.go: an informer reports the life of a pod.
//   - burst.go: a workqueue merges many changes of one object.
//   - retry.go: a key that fails is retried.
//   - controller.go: a controller scales a Deployment.
//   - backlog.go: a new object overtakes many old ones.
//   - latewatch.go: a controller runs on both informers while the watch is
//     late.
//   - memory.go: both informers cache the same pods.
//
// The cluster is simulated by package harktest, but the HTTP requests,
// informers, workqueues and workers are real, and the results are measured.
package tour
