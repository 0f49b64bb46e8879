// Package follow watches objects on behalf of a command. A Follower runs an
// informer for each target, and either prints the events, as in "hark watch", or
// passes them to a function. Apart from the events, it prints notices about its
// connections, for example when one is lost or restored.
//
// Each event of a watch is normally printed by itself. If the output is slower
// than the cluster, events are queued. When the queue is full (see
// Options.MaxPending), changes to the same object are merged, and the user is
// told so.
package follow
