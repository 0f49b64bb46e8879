// Command replicas measures how several processes, the replicas of one
// controller, divide its cache and its work. The objects are divided into shards,
// each with its own Lease, and a replica reconciles the objects of the shards whose
// Leases it holds. results.md has the results.
//
// The replicas are real processes. The API server is harktest, unless
// -kubeconfig names another. The command fails if it sees two processes
// reconcile the same object at once.
//
// With the default of 100,000 pods it needs 10 GiB of memory.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/gocampus/hark/suites/bench/internal/process"
	"github.com/gocampus/hark/suites/bench/internal/report"
)

const (
	namespaces       = 1000 // over which the pods are spread
	shardsPerReplica = 8    // as docs/guide/replicas.md advises
)

// options holds the flags that choose the measurements and their output.
type options struct {
	doc        string // the document that gets the table, or ""
	kubeconfig string // the file for a real server, or "" for harktest

	// The number of pods for each measurement. On harktest, 0 leaves it out.
	pods, failoverPods, rolloutPods int
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	// The benchmark starts its replicas by running this program again.
	if len(os.Args) > 1 && os.Args[1] == "work" {
		exit(runReplica(ctx))
	}

	var o options
	flag.StringVar(&o.doc, "doc", "", "write the tables into this document")
	flag.IntVar(&o.pods, "pods", 100_000, "pods for the memory and the costs; 0 leaves these out")
	flag.IntVar(&o.failoverPods, "failover-pods", 100_000,
		"pods for the failover, which harktest also gets with a tenth of them; 0 leaves it out")
	flag.StringVar(&o.kubeconfig, "kubeconfig", "",
		"measure only the failover, on this disposable server; the pods stay in its namespace default")
	flag.IntVar(&o.rolloutPods, "rollout-pods", 2000, "pods for the rollouts; 0 leaves these out")
	lease := flag.Duration("lease", 15*time.Second, "the LeaseDuration")
	flag.Parse()

	// Collect less often, because the server in this process has a large heap
	// and shares the cores with the replicas.
	debug.SetGCPercent(200)
	b := &bench{out: os.Stdout, leaseDuration: *lease}
	exit(b.run(ctx, o))
}

// exit ends the process, with a message and status 1 if err is not nil.
func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "replicas:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// run takes the measurements, prints their table, and writes it into o.doc. If
// reconciles have overlapped, it returns an error after all that.
func (b *bench) run(ctx context.Context, o options) error {
	// Reject an unsuitable document before the long measurements.
	if o.doc != "" {
		if err := report.CheckFile(o.doc); err != nil {
			return err
		}
	}

	b.printf("%s.\n\n| what | measured |\n|---|---|\n", process.DescribeMachine())
	if err := b.measure(ctx, o); err != nil {
		return err
	}
	b.addRow("reconciles of one key in two processes at once", "%d of %d", b.overlaps, b.runs)

	if o.doc != "" {
		if err := report.ReplaceFile(o.doc, b.table); err != nil {
			return err
		}
	}
	if b.overlaps > 0 {
		return errors.New("two processes ran the same key at the same time")
	}
	return nil
}

// measure adds the rows of the measurements that o selects.
func (b *bench) measure(ctx context.Context, o options) error {
	if o.kubeconfig != "" {
		return b.measureRealFailover(ctx, o.kubeconfig, o.failoverPods)
	}

	if o.pods > 0 {
		groupSizes := []int{2, 4, 8}
		if err := b.measureMemory(ctx, o.pods, groupSizes...); err != nil {
			return err
		}
	}
	if o.failoverPods > 0 {
		for _, pods := range []int{o.failoverPods / 10, o.failoverPods} {
			if err := b.measureFailover(ctx, pods); err != nil {
				return err
			}
		}
	}
	if o.rolloutPods > 0 {
		shardCounts := []int{1, 8, 32, 100}
		return b.measureRollouts(ctx, o.rolloutPods, shardCounts...)
	}
	return nil
}
