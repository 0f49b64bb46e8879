// Command replicas measures how several processes share the cache and the work of one controller: see
// docs/scale.md. The processes are real, and the API server is harktest. It fails if a goal is missed.
//
// It runs from the directory of its module. With 100,000 pods it needs 10 GiB of memory.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/gocampus/hark/e2e/bench/internal/report"
)

// The goals.
const (
	maxShare = 1.3 // of the largest of N replicas, in Nths of one process's cache
	maxLists = 15  // of each kind, in a rollout of three replicas
)

const (
	namespaces       = 1000
	shardsPerReplica = 8 // as docs/scale.md advises
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(os.Args) > 1 && os.Args[1] == "work" {
		exit(runReplica(ctx))
	}
	doc := flag.String("doc", "", "write the tables into this document")
	pods := flag.Int("pods", 100_000, "pods for the memory and the costs; 0 leaves these out")
	rolloutPods := flag.Int("rollout-pods", 2000, "pods for the rollouts; 0 leaves these out")
	lease := flag.Duration("lease", 15*time.Second, "the LeaseDuration")
	flag.Parse()
	debug.SetGCPercent(200) // the server has a large heap, and shares the cores with the replicas
	b := &bench{out: os.Stdout, leaseDuration: *lease}
	exit(b.run(ctx, *doc, *pods, *rolloutPods))
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "replicas:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func (b *bench) run(ctx context.Context, doc string, pods, rolloutPods int) error {
	if doc != "" {
		if err := report.CheckFile(doc); err != nil {
			return err
		}
	}
	b.printf("| what | measured |\n|---|---|\n")
	if pods > 0 {
		if err := b.measureMemory(ctx, pods, 2, 4, 8); err != nil {
			return err
		}
	}
	if rolloutPods > 0 {
		if err := b.measureRollouts(ctx, rolloutPods, 1, 8, 32, 100); err != nil {
			return err
		}
	}
	b.row("reconciles of one key in two processes at once", "%d of %d", b.overlaps, b.runs)
	if b.overlaps > 0 {
		b.miss("two processes ran the same key at the same time")
	}
	if doc != "" {
		if err := report.ReplaceFile(doc, b.table); err != nil {
			return err
		}
	}
	if len(b.missed) > 0 {
		return errors.New("goals are missed:\n" + strings.Join(b.missed, "\n"))
	}
	return nil
}
