package conformance

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// difference is an accepted difference between the two servers: lines of a
// transcript that are not compared.
type difference struct {
	scenarios string         // pattern of path.Match for subject/name
	lines     *regexp.Regexp // those that are dropped
	reason    string
}

// parseDifferences parses the file of differences: comment lines with the reason,
// then "scenarios: pattern", then "lines: regular expression".
func parseDifferences(text string) ([]*difference, error) {
	var all []*difference
	for block := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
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
		switch _, err := path.Match(d.scenarios, ""); {
		case err != nil:
			return nil, fmt.Errorf("%s: %w", d.scenarios, err)
		case d.lines == nil && d.scenarios == "":
			continue // a comment on the file
		case d.lines == nil || d.scenarios == "" || d.reason == "":
			return nil, fmt.Errorf("the reason, \"scenarios:\" or \"lines:\" is missing in\n%s", block)
		}
		all = append(all, d)
	}
	return all, nil
}

// differencesOf returns the accepted differences of a scenario.
func differencesOf(all []*difference, scenario string) []*difference {
	return slices.DeleteFunc(slices.Clone(all), func(d *difference) bool {
		matches, _ := path.Match(d.scenarios, scenario) // parseDifferences has tried the pattern
		return !matches
	})
}

// removeIgnoredLines removes the lines that are not compared.
func (d *difference) removeIgnoredLines(lines []string) []string {
	return slices.DeleteFunc(lines, d.lines.MatchString)
}
