// Command bench compares Hark with client-go. See e2e/bench/README.md.
//
// Run it in the directory of its module. Each line on standard output is one row.
// The progress goes to standard error.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/gocampus/hark/e2e/bench/internal/apiserver"
	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/readme"
	"github.com/gocampus/hark/e2e/bench/internal/report"
	"github.com/gocampus/hark/e2e/bench/internal/rows"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// run does the job named by the first argument: the API server, one side of a
// comparison, the figures of the READMEs, or the whole benchmark.
func run(args []string) error {
	log.SetLogger(logr.Discard())

	switch {
	case len(args) == 2 && args[0] == "serve":
		signal.Ignore(os.Interrupt) // the measuring process ends it
		var set input.Set
		if err := json.Unmarshal([]byte(args[1]), &set); err != nil {
			return err
		}
		return apiserver.Main(os.Stdin, os.Stdout, set)
	case len(args) == 2 && args[0] == "readme":
		return readme.Write(args[1])
	case len(args) == 2 && args[0] == "side":
		signal.Ignore(os.Interrupt)
		return client.Main(args[1], os.Stdin, os.Stdout)
	}
	return benchmark(args)
}

// benchmark measures the rows that args select, and prints them.
func benchmark(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends it at once

	o, err := parse(args)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}

	runner := &rows.Runner{
		Program:      program,
		Rounds:       o.rounds,
		StartCluster: rows.StartRealCluster,
		Profiles:     o.profiles,
		Log:          os.Stderr,
	}
	lines, err := runner.All(ctx, o.groups, os.Stdout)
	if ctx.Err() != nil {
		return context.Cause(ctx) // err follows from it
	}
	if o.doc == "" || len(lines) == 0 {
		return err
	}

	// The rows that were measured are saved even if others failed.
	return errors.Join(err, updateDoc(o, lines))
}

// updateDoc writes lines into the table of o.doc. If that fails, it prints the
// table, because measuring again would take long.
func updateDoc(o *options, lines []report.Line) error {
	text := fmt.Sprintf("%s, %s/%s, %d CPUs.\n\n%s",
		runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), report.Table(lines))

	var err error
	if o.someRows {
		err = report.MergeFile(o.doc, lines)
	} else {
		err = report.ReplaceFile(o.doc, text)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, text)
	}
	return err
}
