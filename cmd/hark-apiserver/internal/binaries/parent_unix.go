//go:build unix

package binaries

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// cancelOnParentExit returns a context that also ends when the parent process has ended.
// Without it, a test that crashes would leave its servers running. This applies
// only to a process with its own process group, as envtest starts it. A shell may
// start a server and exit.
func cancelOnParentExit(ctx context.Context) context.Context {
	self, parent := os.Getpid(), os.Getppid()
	session, err := unix.Getsid(0)
	if parent == 1 || unix.Getpgrp() != self || session == self || err != nil {
		return ctx
	}
	ctx, end := context.WithCancel(ctx)
	go func() {
		defer end()
		for os.Getppid() == parent {
			time.Sleep(time.Second)
		}
	}()
	return ctx
}
