// Package follow implements "hark watch". It runs an informer for each target,
// prints the events, and reports the state of the connections on a second stream.
//
// Every change is printed once. If the output is slower than the cluster, events
// wait. Beyond a limit of events or bytes (informer.HandlerOptions.MaxPending)
// changes of one object are merged, and the output has their number.
package follow
