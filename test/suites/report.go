package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// result is one run of a suite: whether each test passed. Skipped tests are not in it.
type result struct {
	Tests map[string]bool
	Took  time.Duration
}

func (r *result) passedCount() int {
	n := 0
	for _, passed := range r.Tests {
		if passed {
			n++
		}
	}
	return n
}

// row has the results of a suite. real is nil without a real server.
type row struct {
	suite
	fake, real *result
}

// expectedToPass returns the tests that should pass on harktest: those that pass on the real
// server, or all.
func (r row) expectedToPass() []string {
	var names []string
	if r.real == nil {
		names = slices.Collect(maps.Keys(r.fake.Tests))
	} else {
		for name, passed := range r.real.Tests {
			if passed {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

type report []row

// tolerated is the share of the tests that pass on the real server and may fail on harktest.
const tolerated = 0.005

// printAndCheckThresholds writes the table, the tests that fail on harktest alone, and the sum. It fails if
// a suite is below its floor, or if more tests than tolerated fail on harktest alone.
func (rows report) printAndCheckThresholds(out io.Writer) error {
	fmt.Fprintf(out, "| %-50s | tests | harktest | real | s harktest | s real |\n|%s|--:|--:|--:|--:|--:|\n", "suite", strings.Repeat("-", 52))
	var failed, low []string
	passed, expected := 0, 0
	compared, worse := 0, 0 // tests that pass on the real server, and those that then fail on harktest
	for _, r := range rows {
		tests, real, seconds := len(r.fake.Tests), "–", "–"
		if r.real != nil {
			tests, real, seconds = max(tests, len(r.real.Tests)), fmt.Sprint(r.real.passedCount()), fmt.Sprintf("%.1f", r.real.Took.Seconds())
		}
		fmt.Fprintf(out, "| %-50s | %5d | %8d | %4s | %10.1f | %6s |\n", r.name, tests, r.fake.passedCount(), real, r.fake.Took.Seconds(), seconds)
		before := len(failed)
		for _, name := range r.expectedToPass() {
			expected++
			if r.fake.Tests[name] {
				passed++
			} else {
				failed = append(failed, r.name+": "+name)
			}
		}
		if r.real != nil {
			compared += r.real.passedCount()
			worse += len(failed) - before
		}
		if r.fake.passedCount() < r.floor {
			low = append(low, fmt.Sprintf("%s has %d tests that pass; its floor is %d", r.name, r.fake.passedCount(), r.floor))
		}
	}
	if len(failed) > 0 {
		fmt.Fprintf(out, "\nThese fail on harktest:\n  %s\n", strings.Join(failed, "\n  "))
	}
	fmt.Fprintf(out, "\nSUITES passed %d of %d\n", passed, expected)
	if float64(worse) > tolerated*float64(compared) {
		low = append(low, fmt.Sprintf("%d of %d tests that pass on the real server fail on harktest", worse, compared))
	}
	if len(low) > 0 {
		return fmt.Errorf("%s", strings.Join(low, "\n"))
	}
	return nil
}
