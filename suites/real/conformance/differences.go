package conformance

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// difference is an accepted difference between harktest and a real API server.
// It names lines that are dropped from both servers' transcripts before these
// are compared.
type difference struct {
	// scenarios selects the scenarios that the difference applies to. It is a
	// pattern of path.Match for "subject/name", where the subject is the name
	// of the scenario's file without the extension.
	scenarios string
	// lines matches the lines that are dropped.
	lines *regexp.Regexp
	// reason says why the difference is accepted.
	reason string
}

// parseDifferences parses testdata/differences.txt. Blank lines separate its
// blocks, which look like this:
//
//	# The reason.
//	scenarios: pattern
//	lines: regular expression
func parseDifferences(text string) ([]*difference, error) {
	var all []*difference
	for block := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		d, err := parseDifference(block)
		if err != nil {
			return nil, err
		}
		if d.lines == nil && d.scenarios == "" {
			continue // a comment on the file
		}

		isComplete := d.lines != nil && d.scenarios != "" && d.reason != ""
		if !isComplete {
			return nil, fmt.Errorf("the reason, \"scenarios:\" or \"lines:\" is missing in\n%s", block)
		}
		all = append(all, d)
	}
	return all, nil
}

// parseDifference parses one block. Fields that the block lacks stay empty.
func parseDifference(block string) (*difference, error) {
	d := &difference{}
	for line := range strings.Lines(block) {
		field, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch field {
		case "#":
			d.reason += value + " "
		case "scenarios:":
			d.scenarios = value
		case "lines:":
			expression, err := regexp.Compile(value)
			if err != nil {
				return nil, err
			}
			d.lines = expression
		default:
			return nil, fmt.Errorf("%q does not begin with #, scenarios: or lines:", line)
		}
	}

	// Match fails only if the pattern is malformed.
	if _, err := path.Match(d.scenarios, ""); err != nil {
		return nil, fmt.Errorf("%s: %w", d.scenarios, err)
	}
	return d, nil
}

// differencesOf returns the accepted differences that apply to a scenario,
// which is given as "subject/name".
func differencesOf(all []*difference, scenario string) []*difference {
	return slices.DeleteFunc(slices.Clone(all), func(d *difference) bool {
		matches, _ := path.Match(d.scenarios, scenario) // parseDifference checked the pattern
		return !matches
	})
}

// removeIgnoredLines removes the lines that d matches. It modifies the slice in
// place, and returns the shortened one.
func (d *difference) removeIgnoredLines(lines []string) []string {
	return slices.DeleteFunc(lines, d.lines.MatchString)
}
