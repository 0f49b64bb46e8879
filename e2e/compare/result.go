//go:build unix

package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

const passed, failed = "passes", "fails"

// result is one run of the tests of a package.
type result struct {
	// tests has the outcomes, without skipped tests. Specs are subtests of the test that runs Ginkgo.
	tests map[string]string
	// err says why the run is incomplete.
	err error
}

var (
	startLine = regexp.MustCompile(`^=== (?:RUN|CONT|NAME) +(\S+)$`)
	endLine   = regexp.MustCompile(`--- (PASS|FAIL): (\S+) \([0-9.]+s\)$`)
)

// runTests runs a test program, and reads its log and Ginkgo's report. Failed tests are no error.
func runTests(cmd *exec.Cmd, logFile, reportFile string) (result, error) {
	file, err := os.Create(logFile)
	if err != nil {
		return result{}, err
	}
	defer file.Close()
	cmd.Stdout = file
	cmd.Stderr = file
	if err := cmd.Run(); cmd.ProcessState == nil {
		return result{}, err
	}
	log, err := os.ReadFile(logFile)
	r, current, runner, lastWord := result{tests: map[string]string{}}, "", "", ""
	for line := range strings.SplitSeq(string(log), "\n") {
		if match := startLine.FindStringSubmatch(line); match != nil {
			current = match[1]
		} else if match := endLine.FindStringSubmatch(line); match != nil {
			r.tests[match[2]] = map[string]string{"PASS": passed, "FAIL": failed}[match[1]]
		} else if strings.HasPrefix(line, "Running Suite: ") {
			runner = current
		} else if line == "PASS" || line == "FAIL" {
			lastWord = line
		}
	}
	if report, err := os.ReadFile(reportFile); err == nil {
		r.err = r.addSpecs(runner, report)
	}
	if !cmd.ProcessState.Success() && lastWord != "FAIL" {
		r.err = fmt.Errorf("the tests crashed (%s)", cmd.ProcessState)
	}
	return r, err
}

// addSpecs adds the specs of Ginkgo's report. It fails if the suite did not run all of them.
func (r result) addSpecs(runner string, report []byte) error {
	var suites []struct {
		SpecialSuiteFailureReasons []string
		SpecReports                []struct {
			ContainerHierarchyTexts           []string
			LeafNodeType, LeafNodeText, State string
		}
	}
	if err := json.Unmarshal(report, &suites); err != nil || len(suites) != 1 {
		return errors.Join(errors.New("cannot read Ginkgo's report"), err)
	}
	seen, reasons := map[string]int{}, suites[0].SpecialSuiteFailureReasons
	for _, spec := range suites[0].SpecReports {
		if strings.HasSuffix(spec.LeafNodeType, "BeforeSuite") && spec.State != "passed" {
			reasons = append(reasons, spec.LeafNodeType+" "+spec.State)
		}
		name := fmt.Sprintf("%s/%q", runner, strings.Join(append(spec.ContainerHierarchyTexts, spec.LeafNodeText), " "))
		seen[name]++
		if seen[name] > 1 {
			name += fmt.Sprint("#", seen[name])
		}
		if spec.LeafNodeType == "It" && spec.State != "skipped" && spec.State != "pending" {
			r.tests[name] = map[bool]string{true: passed, false: failed}[spec.State == "passed"]
		}
	}
	if len(reasons) > 0 {
		return errors.New(strings.Join(reasons, "; "))
	}
	return nil
}

// compareResults counts and prints the innermost tests. A test with subtests counts only if it differs and they do not.
func (c *comparison) compareResults(hark, real result) (err error) {
	all := maps.Clone(hark.tests)
	maps.Copy(all, real.tests)
	names, anyPassed := slices.Sorted(maps.Keys(all)), false
	differs := func(name string) bool { return hark.tests[name] != real.tests[name] }
	for _, name := range names {
		subtests := slices.DeleteFunc(slices.Clone(names), func(other string) bool { return !strings.HasPrefix(other, name+"/") })
		switch {
		case differs(name) && !slices.ContainsFunc(subtests, differs):
			fmt.Fprintf(c.out, "  DIFFERS: %s: %s on Hark, %s on the real server\n",
				name, cmp.Or(hark.tests[name], "has no result"), cmp.Or(real.tests[name], "has no result"))
			c.differ++
		case len(subtests) > 0:
			continue
		case all[name] == passed:
			c.passed++
		default:
			fmt.Fprintf(c.out, "  fails on both: %s\n", name)
			c.failed++
		}
		anyPassed = anyPassed || hark.tests[name] == passed || real.tests[name] == passed
	}
	if hark.err != nil || real.err != nil {
		complete := errors.New("all tests ran")
		return fmt.Errorf("on Hark: %w; on the real server: %w", cmp.Or(hark.err, complete), cmp.Or(real.err, complete))
	}
	if !anyPassed {
		return errors.New("no test passes on either server: make them pass with go test first")
	}
	return nil
}
