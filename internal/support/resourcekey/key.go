// Package resourcekey identifies an object by its resource, namespace and name.
//
// A watch.Key has only the last two. That would be ambiguous in the queue of a
// controller that reconciles several kinds, as that of the command "hark run"
// can.
package resourcekey

import (
	"cmp"

	"github.com/gocampus/hark/watch"
)

// Key identifies an object of any kind.
type Key struct {
	Resource string // as kubectl names it: "pods", "deployments.apps"
	watch.Key
}

// String returns the key in the form "pods/default/web" or "nodes/node-1".
func (k Key) String() string { return k.Resource + "/" + k.Key.String() }

// Compare orders keys by resource, namespace and name.
func Compare(a, b Key) int {
	return cmp.Or(cmp.Compare(a.Resource, b.Resource), a.Compare(b.Key))
}
