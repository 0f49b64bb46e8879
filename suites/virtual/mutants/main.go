// Mutants checks the tests. It plants plausible bugs, one at a time, and
// reports which tests notice them.
//
//	make mutants
//	make mutants BUGS="timer-not-moved patch-without-version"
//
// It prints a line for each bug, and then "MUTANTS caught N of M, simulation
// K". A simulation is a random test that checks general guarantees, such as
// suites/virtual/simulation, and K counts the bugs that one of those has caught. The
// exit status is 1 unless all bugs are caught. If no bugs are named, it is also
// 1 if K is less than minSimulated percent of M.
//
// The bugs are a table of edits in bugs.go. Mutation libraries such as gremlins
// and go-mutesting make small mechanical changes, mostly to operators. They
// cannot plant a bug such as "a new leader begins with an old cache". Most of
// their mutants fail any test, and each needs a build of its own.
//
// The source files stay unchanged: go's flag -overlay replaces them. Each test
// program is compiled once with all bugs, and an environment variable switches
// one bug on (see overlay.go). A test program stops at its first failure.
// The test or seed that has caught a bug is tried first in the next run (see
// hints.go).
//
// A broken or flaky test must not be credited with a bug. So a failure counts
// only if the same test or seed passes without the bug, and a test other than a
// simulation must also fail twice (see tester.go).
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"
)

// minSimulated is the percentage of all bugs that the simulations must catch
// without the help of other tests. CONTRIBUTING.md states it as three quarters.
const minSimulated = 75

func main() {
	flag.Parse()
	err := run(flag.Args())
	if err == nil {
		return
	}

	// errNotCaught is not printed, so that the totals remain the last line.
	if !errors.Is(err, errNotCaught) {
		fmt.Fprintln(os.Stderr, "mutants:", err)
	}
	os.Exit(1)
}

// errNotCaught is returned by run if no test has noticed one of the bugs.
var errNotCaught = errors.New("a bug was not caught")

// run tries the bugs with these names, or all bugs if names is empty. The
// working directory must be the repository's root.
func run(names []string) error {
	chosen, err := choose(names)
	if err != nil {
		return err
	}

	dir, err := os.MkdirTemp("", "hark-mutants-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	// All bugs are planted, whichever are chosen. The compiled code is thus the same
	// for any choice, and only the switch differs.
	overlay, err := writeOverlay(dir, bugs)
	if err != nil {
		return err
	}

	caught, simulated, err := tryBugs(newTester(dir, overlay), chosen)
	if err != nil {
		return err
	}
	fmt.Printf("MUTANTS caught %d of %d, simulation %d\n", caught, len(chosen), simulated)

	if caught < len(chosen) {
		return errNotCaught
	}
	isWholeTable := len(names) == 0
	if share := 100 * simulated / len(chosen); isWholeTable && share < minSimulated {
		return fmt.Errorf("the simulations catch %d %% of the bugs, want at least %d %%",
			share, minSimulated)
	}
	return nil
}

// tryBugs prints a verdict for each bug. It returns how many were caught, and
// how many of those by a simulation.
func tryBugs(t *tester, chosen []bug) (caught, simulated int, err error) {
	for _, b := range chosen {
		start := time.Now()
		failedSuite, failure, err := t.trySuites(b)
		if err != nil {
			return 0, 0, err
		}

		var verdict string
		switch {
		case failure == "":
			verdict = "NOT CAUGHT"
		case failedSuite.simulation:
			caught++
			simulated++
			verdict = "simulation  " + failure
		default:
			caught++
			verdict = fmt.Sprintf("tests       ./%s: %s", failedSuite.dir, failure)
		}
		fmt.Printf("%-30s %-11s %4.0f s  %s\n", b.name, b.area(), time.Since(start).Seconds(), verdict)
	}
	return caught, simulated, nil
}

// choose returns the bugs with these names, or all bugs if names is empty. An
// unknown name is an error.
func choose(names []string) ([]bug, error) {
	if len(names) == 0 {
		return bugs, nil
	}

	var chosen []bug
	for _, name := range names {
		at := slices.IndexFunc(bugs, func(b bug) bool { return b.name == name })
		if at < 0 {
			return nil, fmt.Errorf("no bug is named %q", name)
		}
		chosen = append(chosen, bugs[at])
	}
	return chosen, nil
}
