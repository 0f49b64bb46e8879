//go:build !unix

package binaries

import "context"

// cancelOnParentExit returns ctx. On this system a process does not notice the end of its
// parent.
func cancelOnParentExit(ctx context.Context) context.Context { return ctx }
