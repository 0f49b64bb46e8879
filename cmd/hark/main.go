// Command hark watches Kubernetes clusters, and runs programs as controllers.
// Installed as kubectl-hark it is a plugin of kubectl.
package main

import (
	"context"
	"os"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/root"
)

func main() {
	ctx, stop := cmdutil.Interruptible(context.Background())
	code := root.Main(ctx, cmdutil.Process{
		Args:   os.Args,
		In:     os.Stdin,
		Out:    os.Stdout,
		Err:    os.Stderr,
		Getenv: os.Getenv,
	})

	// os.Exit would skip a deferred call.
	stop()
	os.Exit(code)
}
