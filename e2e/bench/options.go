package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/report"
	"github.com/gocampus/hark/e2e/bench/internal/rows"
)

// options are the parsed arguments. All mistakes in them are reported before the
// measurement starts.
type options struct {
	groups        []rows.Group
	rounds        int
	profiles, doc string
	someRows      bool // -rows was given, so doc keeps its other rows
}

// parse reads the arguments. It exits on an unknown flag, as flag does.
func parse(args []string) (*options, error) {
	flags := flag.NewFlagSet("bench", flag.ExitOnError)
	quick := flags.Bool("quick", false, "fewer objects and one round; the goals are those for the full size")
	rounds := flags.Int("rounds", 0, "how many times each side is measured; 0 means 2, or 1 with -quick")
	match := flags.String("rows", "", "measure only the groups of rows that match this regular expression")
	objects := flags.String("objects", "", "measure the objects in this `file`, from: kubectl get pods -A -o json --show-managed-fields")
	profiles := flags.String("profiles", "", "write CPU profiles into this directory")
	doc := flags.String("doc", "", "replace the table in this document by the measured rows; with -rows the other rows stay")
	_ = flags.Parse(args) // it exits on errors
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("unknown argument %q; -help shows the flags", flags.Arg(0))
	}
	scale := rows.Full
	if *quick {
		scale = rows.Quick
	}
	if *rounds > 0 {
		scale.Rounds = *rounds
	}
	groups := rows.Groups(scale)
	if *objects != "" {
		sets, managedFields, err := input.ReadSets(*objects)
		if err != nil {
			return nil, fmt.Errorf("-objects: %w", err)
		}
		groups = rows.GroupsOf(sets)
		if !managedFields {
			fmt.Fprintln(os.Stderr, "# no object has managedFields; kubectl prints them only with --show-managed-fields")
		}
	}
	pattern, err := regexp.Compile(*match)
	if err != nil {
		return nil, fmt.Errorf("-rows: %w", err)
	}
	o := &options{rounds: scale.Rounds, profiles: *profiles, doc: *doc, someRows: *match != ""}
	var names []string
	for _, g := range groups {
		names = append(names, g.Name)
		if pattern.MatchString(g.Name) {
			o.groups = append(o.groups, g)
		}
	}
	if len(o.groups) == 0 {
		return nil, fmt.Errorf("-rows: %q matches none of %s", *match, strings.Join(names, ", "))
	}
	return o, o.checkOutputWritable()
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
