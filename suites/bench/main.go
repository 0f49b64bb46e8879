// Command bench compares the CPU time and memory of Hark with those of
// client-go and controller-runtime. results.md has the results, and README.md
// says how they are measured.
//
// Run it within Hark's repository. It prints each result, which is called a
// row, as one line on standard output, and its progress on standard error.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/gocampus/hark/suites/bench/internal/apiserver"
	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/process"
	"github.com/gocampus/hark/suites/bench/internal/readme"
	"github.com/gocampus/hark/suites/bench/internal/report"
	"github.com/gocampus/hark/suites/bench/internal/rows"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// run runs the benchmark, unless args name one of these subcommands:
//
//	serve SCRIPT  be the API server for an apiserver.Script, given as JSON
//	side JOB      be one of the compared programs, for a client.Job in JSON
//	readme ROOT   copy the published results into the READMEs of a repository
//
// The benchmark starts the first two itself, so that each measured program has
// a process of its own. They ignore Ctrl+C, which reaches every process of the
// terminal, because the benchmark handles it and then ends them.
func run(args []string) error {
	log.SetLogger(logr.Discard()) // controller-runtime complains if it has no logger

	switch {
	case len(args) == 2 && args[0] == "serve":
		signal.Ignore(os.Interrupt)
		return apiserver.Main(args[1], os.Stdin, os.Stdout)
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
	context.AfterFunc(ctx, stop) // so that a second signal ends the process at once

	o, err := parse(args)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}

	fmt.Fprintln(os.Stderr, "#", process.DescribeMachine())
	runner := &rows.Runner{
		Program:         program,
		ClientGoProgram: o.clientGo,
		Rounds:          o.rounds,
		StartCluster:    rows.StartRealCluster,
		Profiles:        o.profiles,
		Timelines:       o.timelines,
		Log:             os.Stderr,
	}
	lines, err := runner.All(ctx, o.groups, os.Stdout)
	if ctx.Err() != nil {
		return context.Cause(ctx) // the interruption explains any other error
	}
	if o.doc == "" || len(lines) == 0 {
		return err
	}

	// The rows that were measured are saved even if others failed.
	return errors.Join(err, updateDoc(o, lines))
}

// updateDoc writes lines into the tables of the document o.doc. If that fails,
// it prints the tables to standard error, because measuring again would take
// long.
func updateDoc(o *options, lines []report.Line) error {
	rounds := strconv.Itoa(o.rounds)
	if o.rounds > 1 && slices.ContainsFunc(o.groups, func(g rows.Group) bool { return g.IsMeasuredOnce }) {
		rounds += ", or 1 for the fleets and for slow rows that the README does not show"
	}
	text := fmt.Sprintf("%s. Rounds: %s.\n\n%s", process.DescribeMachine(), rounds, report.Table(lines))

	var err error
	if o.keepOtherRows {
		err = report.MergeFile(o.doc, lines)
	} else {
		err = report.ReplaceFile(o.doc, text)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, text)
	}
	return err
}
