package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/gocampus/hark/test/bench/internal/report"
	"github.com/gocampus/hark/test/bench/internal/rows"
)

// options are the parsed arguments. All mistakes in them are reported before the
// measurement starts.
type options struct {
	scale         rows.Scale
	rows          *regexp.Regexp
	sides         []string
	profiles, doc string
}

// parse reads the arguments. It exits on an unknown flag, as flag does.
func parse(args []string) (*options, error) {
	flags := flag.NewFlagSet("bench", flag.ExitOnError)
	quick := flags.Bool("quick", false, "fewer objects and one round: about 2 minutes")
	real := flags.Bool("real", false, "also measure with a real API server, which is built the first time")
	rounds := flags.Int("rounds", 0, "how many times each side is measured; 0 means 3, or 1 with -quick")
	match := flags.String("rows", "", "measure only the groups of rows that match this regular expression")
	sides := flags.String("sides", strings.Join(rows.Sides, ","), "the sides to measure; the side floor only reads the stream and drops it. Suffixes change how a side reads: +http1, +plain, +list. +controller runs a whole controller, and +dash one with a dashboard")
	profiles := flags.String("profiles", "", "write CPU profiles into this directory")
	doc := flags.String("doc", "", "replace the table in this document by the measured rows")
	_ = flags.Parse(args) // it exits on errors
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("unknown argument %q; -help shows the flags", flags.Arg(0))
	}
	o := &options{scale: rows.Full, sides: strings.Split(*sides, ","), profiles: *profiles, doc: *doc}
	if *quick {
		o.scale = rows.Quick
	}
	var err error
	if *rounds > 0 {
		o.scale.Rounds = *rounds
	}
	if *match == "" && !*real {
		*match = "pods|json|idle|queue"
	}
	if o.rows, err = compileFlagRegexp("rows", *match, rows.Groups()); err != nil {
		return nil, err
	}
	known := append(slices.Clone(rows.Sides), "floor")
	for _, side := range o.sides {
		if name, _, _ := strings.Cut(side, "+"); !slices.Contains(known, name) {
			return nil, fmt.Errorf("-sides: %q is none of %s", name, strings.Join(known, ", "))
		}
	}
	return o, o.checkOutputWritable()
}

// compileFlagRegexp compiles the regular expression of a flag, which must match one of the
// names.
func compileFlagRegexp(flag, value string, names []string) (*regexp.Regexp, error) {
	p, err := regexp.Compile(value)
	if err != nil {
		return nil, fmt.Errorf("-%s: %w", flag, err)
	}
	if !slices.ContainsFunc(names, p.MatchString) {
		return nil, fmt.Errorf("-%s: %q matches none of %s", flag, value, strings.Join(names, ", "))
	}
	return p, nil
}

// checkOutputWritable checks that the results can be written.
func (o *options) checkOutputWritable() error {
	if o.profiles != "" {
		if err := os.MkdirAll(o.profiles, 0o755); err != nil {
			return fmt.Errorf("-profiles: %w", err)
		}
	}
	if o.doc == "" {
		return nil
	}
	if err := report.CheckFile(o.doc); err != nil {
		return fmt.Errorf("-doc: %w", err)
	}
	return nil
}
