//go:build !unix

package binaries

import "context"

// withParent returns ctx. On this system a process does not notice the end of its
// parent.
func withParent(ctx context.Context) context.Context { return ctx }
