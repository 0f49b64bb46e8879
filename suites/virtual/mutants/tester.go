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
	"strings"
)

// This file decides which tests to try for a bug, runs them, and makes sure that
// a failure is really due to the bug.

// suite is a selection of one package's tests that may catch a planted bug.
type suite struct {
	dir     string // of the package, from the repository's root
	tests   string // a pattern for -test.run; "" means all
	skipped string // a pattern for -test.skip; "" means none
	seed    string // for HARK_SEED; "" lets random tests draw theirs

	// simulation is set for the random tests that count towards minSimulated.
	simulation bool
	// seeds is the number of seeds to try. If it is 0, the flag -seeds is not
	// passed, because most test programs do not have it.
	seeds int
	// rule, if set, is the rule that the bug must break; see oracleRules.
	rule string
}

// A random test stops at its first failure, so most bugs need only a few of these seeds.
const (
	simulationSeeds = 2000
	dropInSeeds     = 500
)

// generated is the package that runs generated programs beside controller-runtime.
const generated = "suites/virtual/parity/programs"

// controllerSuites are the ordinary tests that run whole controllers. So they
// can catch a bug in any package that a controller uses, not only in their own.
var controllerSuites = []suite{
	{dir: "internal/controller"},
	{dir: "internal/controller/authorship"},
	{dir: "internal/controller/finalizer"},
	{dir: "internal/factory"},
	{dir: "internal/factory/integration"},
	{dir: "internal/manager"},
	{dir: "internal/reads"},
	{dir: "internal/writes"},
	{dir: "internal/writes/integration"},
}

// suites returns the tests that may catch a bug, in the order in which they are
// tried.
func (b bug) suites() []suite {
	own := suitesIn(path.Dir(b.file))

	// The engine of the command "hark run" has a simulation of its own, which
	// compares it with a model. Its tests also cover the packages below it.
	if strings.HasPrefix(b.file, engine) {
		dir := path.Clean(engine)
		return []suite{{dir: dir, tests: "^TestEngine_agreesWithAModel", simulation: true}, {dir: dir}}
	}

	// A bug that was written for one rule of the oracle must be caught by that rule.
	if rule, isForOracle := oracleRules[b.name]; isForOracle {
		return []suite{{
			dir:        "controllerruntime/harkctrl",
			tests:      "^TestCache_satisfiesTheOracle$",
			simulation: true,
			seeds:      dropInSeeds,
			rule:       rule,
		}}
	}

	if slices.Contains(unlikeStock, b.name) {
		return []suite{{
			dir:        "controllerruntime/harkctrl/internal/scripted",
			tests:      "^TestCache_equalsStockInRandomHistories$",
			simulation: true,
			seeds:      dropInSeeds,
		}}
	}

	// It has to catch these within the seeds of "make parity", so it gets no further ones.
	if slices.Contains(worseThanPeer, b.name) {
		return []suite{{dir: generated, tests: "^TestGeneratedPrograms$", simulation: true}}
	}

	if cell, isForOutages := outageCells[b.name]; isForOutages {
		return []suite{{dir: "suites/virtual/outage", tests: "^TestOutages$/" + cell}}
	}

	// If the simulation cannot notice the bug, begin with the tests that can.
	if dir, isBeyond := beyondSimulation[b.name]; isBeyond {
		suites := appendMissing(suitesIn(path.Clean(dir)), own)
		return appendMissing(suites, controllerSuites)
	}

	const simulation, ofControllers = "suites/virtual/simulation", "^TestController_keepsItsGuarantees$"
	if slices.Contains(ofPruning, b.name) {
		return []suite{{dir: simulation, tests: "^TestPrune_", simulation: true, seeds: simulationSeeds}}
	}

	// Missing a bug takes a simulation minutes, so the one that is likelier to catch it comes first.
	suites := []suite{
		{dir: simulation, tests: ofControllers, simulation: true, seeds: simulationSeeds},
		{dir: simulation, skipped: ofControllers, simulation: true, seeds: simulationSeeds},
	}
	if b.concernsChildren() {
		slices.Reverse(suites)
	}
	return appendMissing(slices.Concat(suites, own, suitesIn("suites/virtual/forms")), controllerSuites)
}

// suitesIn returns all tests of a package, including those in its folder "integration".
func suitesIn(dir string) []suite {
	suites := []suite{{dir: dir}}
	if _, err := os.Stat(dir + "/integration"); err == nil {
		suites = append(suites, suite{dir: dir + "/integration"})
	}
	return suites
}

// concernsChildren reports whether the bug is in the code of Apply or Prune.
func (b bug) concernsChildren() bool {
	files := []string{"write.go", "prune.go", "prune_keep.go", "seen.go"}
	return b.area() == "apply" || b.area() == "manager" && slices.Contains(files, path.Base(b.file))
}

// appendMissing appends each element of more to suites, unless it is there
// already.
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
	// failedTest finds the name of a top-level test.
	failedTest = regexp.MustCompile(`(?m)^--- FAIL: (\S+)`)
	// failedSeed finds a subtest of a simulation, which is named by its seed.
	failedSeed = regexp.MustCompile(`--- FAIL: \w+(/seed=\d+) `)
	// drawnSeed finds the random seed that randtest.Seed has logged.
	drawnSeed = regexp.MustCompile(`to repeat: HARK_SEED=(\d+)`)
)

// narrowTo returns the part of the suite that has failed, or all of it if the
// output does not say.
func (s suite) narrowTo(output []byte) suite {
	namesSubtest := strings.Contains(s.tests, "/")
	if match := failedTest.FindSubmatch(output); match != nil && !namesSubtest {
		s.tests = "^" + string(match[1]) + "$"
	}
	if match := failedSeed.FindSubmatch(output); match != nil && s.simulation && !namesSubtest {
		s.tests += string(match[1]) + "$"
	}

	// The oracle and the ordinary tests draw their seeds at random, so they need
	// HARK_SEED to repeat one. The other simulations count through fixed seeds.
	drawsSeeds := !s.simulation || s.rule != ""
	if match := drawnSeed.FindSubmatch(output); match != nil && drawsSeeds {
		s.seed = string(match[1])
	}
	return s
}

// args returns the arguments for the test program.
func (s suite) args() []string {
	timeout := "3m" // a bug can make a test hang
	args := []string{"-test.failfast", "-test.run=" + s.tests, "-test.skip=" + s.skipped}
	if s.simulation {
		timeout = "10m"
	}
	if s.dir == generated {
		args = append(args, "-test.cpu=1", "-shrink=0") // as in the Makefile, but only for the verdict
	}
	if s.seeds > 0 {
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

	// programs has the path of each test program that has been built, by the
	// directory of its package.
	programs map[string]string
	// passedWithoutBug has the suites that verifyPassesWithoutBug need not run again.
	passedWithoutBug map[suite]bool
	hints            hints
}

func newTester(dir, overlay string) *tester {
	return &tester{
		dir:              dir,
		overlay:          overlay,
		programs:         map[string]string{},
		passedWithoutBug: map[suite]bool{},
		hints:            readHints(hintsFile),
	}
}

// trySuites returns the first suite that catches a bug, and a short text about
// its failure. The text is empty if no suite does.
func (t *tester) trySuites(b bug) (suite, string, error) {
	for _, s := range t.hints.insertInto(b.suites(), b) {
		if failure, err := t.try(s, b); err != nil || failure != "" {
			return s, failure, err
		}
	}
	return suite{}, "", nil
}

// try runs a suite with a bug. If the suite catches the bug, try returns a short
// text about the failure, and otherwise "". It returns an error if the tests
// cannot be run, if they fail without breaking s.rule where that is set, or if
// the failed test also fails without the bug.
func (t *tester) try(s suite, b bug) (failure string, err error) {
	output, failed, err := t.run(s, b.name)
	if err != nil {
		return "", err
	}
	if !failed {
		return "", nil
	}

	// harkctrl's random_test.go prints this text.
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

	if err := t.verifyPassesWithoutBug(s); err != nil {
		return "", err
	}
	t.hints.remember(b, s)
	return summarize(output), t.hints.write(hintsFile)
}

// verifyPassesWithoutBug runs a suite with all bugs switched off, unless it has
// passed that way before. It returns an error if the suite fails.
func (t *tester) verifyPassesWithoutBug(s suite) error {
	if t.passedWithoutBug[s] {
		return nil
	}

	output, failed, err := t.run(s, "")
	if err != nil {
		return err
	}
	if failed {
		return fmt.Errorf("the tests in %s fail without a bug:\n%s", s.dir, output)
	}
	t.passedWithoutBug[s] = true
	return nil
}

// run runs a suite until its first failure, with the named bug switched on, or
// with none if bugName is "". failed reports a failure of the tests, and err
// that they could not be built or started.
func (t *tester) run(s suite, bugName string) (output []byte, failed bool, err error) {
	program, err := t.build(s.dir)
	if err != nil {
		return nil, false, err
	}

	// For a package without tests, go test -c succeeds but writes no program.
	if _, err := os.Stat(program); errors.Is(err, os.ErrNotExist) {
		return nil, false, nil
	}

	// As under go test, the tests run in their package's directory. GOGC makes them
	// collect garbage less often, which saves CPU.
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

// summaries match the lines that say most about a failure, the best first. The
// first three are printed by suites/virtual/simulation, harkctrl's oracle and the generated programs.
var summaries = []*regexp.Regexp{
	regexp.MustCompile(`(?m)^ *\d+ seeds: (.*)`),
	regexp.MustCompile(`(broken rule: .*)`),
	regexp.MustCompile(`is worse than the peer in\s+- ([^;\n]*)`),
	regexp.MustCompile(`(?m)^((?:panic|fatal error): .{0,80})`),
	failedTest,
}

// summarize returns one line about the output of a failed test program. The
// line is never empty, because an empty failure means "not caught".
func summarize(output []byte) string {
	for _, summary := range summaries {
		if match := summary.FindSubmatch(output); match != nil {
			return string(match[1])
		}
	}
	return "the test program failed"
}
