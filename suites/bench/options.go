package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/suites/bench/internal/report"
	"github.com/gocampus/hark/suites/bench/internal/rows"
)

// options holds the parsed command line. parse checks it thoroughly, so that a
// mistake is reported at once, and not after a long measurement.
type options struct {
	groups []rows.Group // what to measure; never empty
	rounds int          // how many times each compared program is measured

	clientGo      string // see rows.Runner.ClientGoProgram
	profiles      string // the directory for CPU profiles, or ""
	timelines     string // the directory for the data of the chart, or ""
	doc           string // the document whose table is updated, or ""
	keepOtherRows bool   // -rows was given, so rows of doc that are not measured stay
}

// parse parses the command line. It also reads the file of -objects, and
// creates the directories for the output. It exits if a flag is unknown or
// malformed, as package flag does.
func parse(args []string) (*options, error) {
	flags := flag.NewFlagSet("bench", flag.ExitOnError)
	quick := flags.Bool("quick", false,
		"fewer objects and one round")
	rounds := flags.Int("rounds", 0,
		"how many times each side is measured; 0 means 3, or 1 with -quick")
	match := flags.String("rows", "",
		"measure only the groups of rows that match this regular expression")
	once := flags.String("once", "",
		"give only one round to the groups that match this regular expression")
	objects := flags.String("objects", "",
		"measure the objects in this `file`, from: kubectl get pods -A -o json --show-managed-fields")
	clientGo := flags.String("client-go", "",
		"run the programs on client-go with this `executable`: the benchmark, built with another client-go")
	profiles := flags.String("profiles", "",
		"write CPU profiles into this directory, and for a fleet also those of heap and goroutines")
	timelines := flags.String("timelines", "",
		"write the memory over time of the group \"large\" into this directory")
	doc := flags.String("doc", "",
		"replace the table in this document by the measured rows; with -rows the other rows stay")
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

	groups, err := loadGroups(scale, *objects)
	if err != nil {
		return nil, fmt.Errorf("-objects: %w", err)
	}
	if err := measureOnce(groups, *once); err != nil {
		return nil, fmt.Errorf("-once: %w", err)
	}
	groups, err = selectGroups(groups, *match)
	if err != nil {
		return nil, fmt.Errorf("-rows: %w", err)
	}

	o := &options{
		groups:        groups,
		rounds:        scale.Rounds,
		clientGo:      *clientGo,
		profiles:      *profiles,
		timelines:     *timelines,
		doc:           *doc,
		keepOtherRows: *match != "",
	}
	return o, o.prepareOutput()
}

// loadGroups returns the groups of rows for the objects in a file, or the
// standard groups if file is "".
func loadGroups(scale rows.Scale, file string) ([]rows.Group, error) {
	if file == "" {
		return rows.Groups(scale), nil
	}

	sets, hasManagedFields, err := input.ReadSets(file)
	if err != nil {
		return nil, err
	}
	if !hasManagedFields {
		fmt.Fprintln(os.Stderr,
			"# no object has managedFields; kubectl prints them only with --show-managed-fields")
	}
	return rows.GroupsOf(sets), nil
}

// selectGroups returns the groups whose names match a regular expression. It
// fails if there are none.
func selectGroups(groups []rows.Group, match string) ([]rows.Group, error) {
	pattern, err := regexp.Compile(match)
	if err != nil {
		return nil, err
	}

	var selected []rows.Group
	var names []string
	for _, g := range groups {
		names = append(names, g.Name)
		if pattern.MatchString(g.Name) {
			selected = append(selected, g)
		}
	}

	if len(selected) == 0 {
		return nil, fmt.Errorf("%q matches none of %s", match, strings.Join(names, ", "))
	}
	return selected, nil
}

// measureOnce marks the groups whose names match a regular expression, and none
// if it is "".
func measureOnce(groups []rows.Group, match string) error {
	if match == "" {
		return nil
	}
	pattern, err := regexp.Compile(match)
	if err != nil {
		return err
	}

	for i := range groups {
		groups[i].IsMeasuredOnce = pattern.MatchString(groups[i].Name)
	}
	return nil
}

// prepareOutput creates the directories for the output, and checks that the
// document can be updated.
func (o *options) prepareOutput() error {
	if o.profiles != "" {
		if err := os.MkdirAll(o.profiles, 0o755); err != nil {
			return fmt.Errorf("-profiles: %w", err)
		}
	}
	if o.timelines != "" {
		if err := os.MkdirAll(o.timelines, 0o755); err != nil {
			return fmt.Errorf("-timelines: %w", err)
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
