package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
)

// suite is a selection of one package's tests that may catch a planted bug.
type suite struct {
	dir   string // of the package, from the repository's root
	tests string // a pattern for -test.run; "" means all
	seed  string // for HARK_SEED; "" lets random tests draw theirs

	// simulation is set for the random tests that count towards minSimulated.
	simulation bool
	// seeds is the number of seeds to try, or 0 for tests without the flag -seeds.
	seeds int
	// rule, if set, is the rule that the bug must break; see oracleRules.
	rule string
}

// Most bugs fail one of the first seeds. For the others, the ordinary tests run
// before more seeds are tried.
const (
	firstSeeds = 300
	allSeeds   = 2000
)

// controllerSuites are the ordinary tests that run whole controllers. Each is
// beside its subject, but can catch a bug in any package that a controller uses.
var controllerSuites = []suite{
	{dir: "internal/controller"},
	{dir: "internal/controller/authorship"},
	{dir: "internal/controller/finalizer"},
	{dir: "internal/factory"},
	{dir: "internal/manager"},
	{dir: "internal/reads"},
	{dir: "internal/writes"},
}

// suites returns the tests that may catch a bug, in the order in which they are
// tried.
func (b bug) suites() []suite {
	own := suite{dir: path.Dir(b.file)}
	if b.area() == "engine" {
		model := suite{dir: own.dir, tests: "^TestEngine_agreesWithAModel", simulation: true}
		return []suite{model, own}
	}
	if rule, isForOracle := oracleRules[b.name]; isForOracle {
		return []suite{{
			dir:        "controllerruntime/harkctrl",
			tests:      "^TestCache_satisfiesTheOracle$",
			simulation: true,
			seeds:      firstSeeds,
			rule:       rule,
		}}
	}
	if dir, isBeyond := beyondSimulation[b.name]; isBeyond {
		return appendMissing(slices.Compact([]suite{{dir: path.Clean(dir)}, own}), controllerSuites)
	}

	suites := []suite{
		{dir: "suites/simulation", simulation: true, seeds: firstSeeds},
		own,
		{dir: "e2e/forms"},
	}
	suites = appendMissing(suites, controllerSuites)
	return append(suites, suite{dir: "suites/simulation", simulation: true, seeds: allSeeds})
}

// appendMissing appends those of more that suites does not have yet.
func appendMissing(suites, more []suite) []suite {
	for _, s := range more {
		if !slices.Contains(suites, s) {
			suites = append(suites, s)
		}
	}
	return suites
}

// These match the lines of a test's output that say what has failed.
var (
	failedTest = regexp.MustCompile(`(?m)^--- FAIL: (\S+)`)
	failedSeed = regexp.MustCompile(`--- FAIL: \w+(/seed=\d+) `)
	drawnSeed  = regexp.MustCompile(`to repeat: HARK_SEED=(\d+)`)
)

// narrowTo returns the part of the suite that has failed, or all of it if the
// output does not say.
func (s suite) narrowTo(output []byte) suite {
	if match := failedTest.FindSubmatch(output); match != nil {
		s.tests = "^" + string(match[1]) + "$"
	}
	if match := failedSeed.FindSubmatch(output); match != nil && s.seeds > 0 {
		s.tests += string(match[1]) + "$"
	}
	repeatsDrawnSeed := !s.simulation || s.rule != ""
	if match := drawnSeed.FindSubmatch(output); match != nil && repeatsDrawnSeed {
		s.seed = string(match[1])
	}
	return s
}

// args returns the arguments for the test program.
func (s suite) args() []string {
	timeout := "3m" // a bug can make a test hang
	args := []string{"-test.failfast", "-test.run=" + s.tests}
	if s.seeds > 0 {
		timeout = "10m"
		args = append(args, fmt.Sprint("-seeds=", s.seeds))
	}
	if s.rule != "" {
		args = append(args, "-rule="+s.rule)
	}
	return append(args, "-test.timeout="+timeout)
}

// tester builds and runs test programs with an overlay.
type tester struct {
	dir     string // for the programs
	overlay string // the path for go's flag -overlay

	programs map[string]string // by the directory of the package
	sound    map[suite]bool    // the suites that have passed without a bug
}

func newTester(dir, overlay string) *tester {
	return &tester{
		dir:      dir,
		overlay:  overlay,
		programs: map[string]string{},
		sound:    map[suite]bool{},
	}
}

// trySuites returns the first suite that catches a bug, and a short text about
// its failure. The text is empty if no suite does.
func (t *tester) trySuites(b bug) (suite, string, error) {
	for _, s := range b.suites() {
		if failure, err := t.try(s, b); err != nil || failure != "" {
			return s, failure, err
		}
	}
	return suite{}, "", nil
}

// try runs a suite with a bug, and returns a short text about its failure, or
// "". It returns an error if the failed test also fails without the bug.
func (t *tester) try(s suite, b bug) (failure string, err error) {
	output, failed, err := t.run(s, b.name)
	if err != nil || !failed {
		return "", err
	}
	if s.rule != "" && !bytes.Contains(output, []byte("broken rule: "+s.rule)) {
		return "", fmt.Errorf("%s fails the oracle, but not by the rule %q:\n%s",
			b.name, s.rule, output)
	}

	// An ordinary test must fail twice, so that a flaky one does not count.
	s = s.narrowTo(output)
	if !s.simulation {
		first := output
		output, failed, err = t.run(s, b.name)
		if err != nil {
			return "", err
		}
		if !failed {
			fmt.Fprintf(os.Stderr, "%s: a test in %s failed only once:\n%s", b.name, s.dir, first)
			return "", nil
		}
	}

	if err := t.verifySound(s); err != nil {
		return "", err
	}
	return summarize(output), nil
}

// verifySound runs a suite without a bug, unless it has passed before, and
// returns an error if it fails.
func (t *tester) verifySound(s suite) error {
	if t.sound[s] {
		return nil
	}

	output, failed, err := t.run(s, "")
	if err != nil {
		return err
	}
	if failed {
		return fmt.Errorf("the tests in %s fail without a bug:\n%s", s.dir, output)
	}
	t.sound[s] = true
	return nil
}

// run runs a suite until its first failure, with the named bug switched on. A
// package without tests does not fail.
func (t *tester) run(s suite, bugName string) (output []byte, failed bool, err error) {
	program, err := t.build(s.dir)
	if err != nil {
		return nil, false, err
	}
	if _, err := os.Stat(program); errors.Is(err, os.ErrNotExist) {
		return nil, false, nil
	}

	cmd := exec.CommandContext(context.Background(), program, s.args()...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "GOGC=400", "HARK_SEED="+s.seed, switchVariable+"="+bugName)
	output, err = cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return output, true, nil
	}
	return output, false, err
}

// build compiles the tests of a package once, and returns the path of the program.
func (t *tester) build(dir string) (string, error) {
	if program, isBuilt := t.programs[dir]; isBuilt {
		return program, nil
	}

	// Windows needs the suffix .exe, and other systems do not mind it.
	program := filepath.Join(t.dir, strconv.Itoa(len(t.programs))+".test.exe")
	cmd := exec.CommandContext(context.Background(), "go", "test", "-c", "-vet=off",
		"-ldflags=-s -w", "-overlay", t.overlay, "-o", program, "./"+dir)
	if output, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the tests in %s: %w\n%s", dir, err, output)
	}
	t.programs[dir] = program
	return program, nil
}

// summaries match the lines that say most about a failure, the best first.
var summaries = []*regexp.Regexp{
	regexp.MustCompile(`(?m)^ *\d+ seeds: (.*)`),
	regexp.MustCompile(`(broken rule: .*)`),
	regexp.MustCompile(`(?m)^((?:panic|fatal error): .{0,80})`),
	failedTest,
}

func summarize(output []byte) string {
	for _, summary := range summaries {
		if match := summary.FindSubmatch(output); match != nil {
			return string(match[1])
		}
	}
	return "the test program failed"
}
