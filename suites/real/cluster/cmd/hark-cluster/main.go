// Command hark-cluster builds and runs a real Kubernetes control plane on this
// machine:
//
//	hark-cluster build
//	hark-cluster up --nodes 3
//
// Run it without arguments to see all subcommands. Package cluster describes
// the control plane.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/gocampus/hark/suites/real/cluster"
)

var errUsage = errors.New(`usage:
  hark-cluster build   build etcd and kube-apiserver, and print their directory
  hark-cluster path    print the directory
  hark-cluster up [--nodes N] [-- --FLAG=VALUE...]
                       run a control plane until Ctrl+C; the flags are kube-apiserver's`)

func main() {
	// The servers would outlive this process, so each signal that usually ends
	// it, including that of a closed terminal, leads to an orderly shutdown
	// instead. The signals stay caught until the process exits.
	ctx, _ := signal.NotifyContext(context.Background(),
		os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run runs the subcommand that args name.
func run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) > 0 && args[0] == "up" {
		return runCluster(ctx, args[1:], out)
	}
	if len(args) != 1 {
		return errUsage
	}

	var dir string
	var err error
	switch args[0] {
	case "build":
		dir, err = cluster.Build(ctx, cluster.BuildOptions{})
	case "path":
		dir, err = cluster.BuildOptions{}.BinDir()
	default:
		return errUsage
	}
	if err != nil {
		return err
	}

	_, err = fmt.Fprintln(out, dir)
	return err
}

// runCluster runs a control plane until ctx ends. It writes a shell command
// that points kubectl at the cluster to out, and its message for the user to
// standard error.
func runCluster(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("up", flag.ExitOnError)
	nodes := flags.Int("nodes", 1, "kwok nodes; with 0, only etcd and kube-apiserver run")
	_ = flags.Parse(args) // exits after an error

	c, err := cluster.New(ctx, cluster.Options{Nodes: *nodes, APIServerArgs: flags.Args()})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "export KUBECONFIG=%q\n", c.KubeconfigPath())
	fmt.Fprintf(os.Stderr, "The control plane is ready. Its log is %s. Ctrl+C ends it.\n", c.LogPath())

	<-ctx.Done()
	return c.Close()
}
