package main

import (
	"context"
	"io"
	"maps"
	"os"
	"strings"
	"testing"
	"time"
)

func TestResult_readLogCountsTestsAndNotTheirRunner(t *testing.T) {
	const log = `=== RUN   TestSource
Running Suite: Source Suite - /pkg/source
a line without an end--- PASS: TestSource (0.10s)
=== RUN   TestApply
=== RUN   TestApply/twice
=== RUN   TestApply/never
--- FAIL: TestApply (0.20s)
    --- PASS: TestApply/twice (0.10s)
    --- SKIP: TestApply/never (0.00s)
FAIL`
	r := result{Tests: map[string]bool{}}
	if err := r.readLog(strings.NewReader(log)); err != nil {
		t.Fatal(err)
	}
	if want := map[string]bool{"TestApply": false, "TestApply/twice": true}; !maps.Equal(r.Tests, want) {
		t.Errorf("tests = %v; want %v", r.Tests, want)
	}
}

func TestResult_readSpecsCountsExecutedSpecs(t *testing.T) {
	const specs = `[{"SpecReports": [
		{"LeafNodeType": "BeforeSuite", "State": "passed"},
		{"ContainerHierarchyTexts": ["a"], "LeafNodeType": "It", "LeafNodeText": "b", "State": "passed"},
		{"ContainerHierarchyTexts": ["a"], "LeafNodeType": "It", "LeafNodeText": "b", "State": "panicked"},
		{"ContainerHierarchyTexts": ["a"], "LeafNodeType": "It", "LeafNodeText": "c", "State": "pending"}]}]`
	r := result{Tests: map[string]bool{}}
	if err := r.readSpecs([]byte(specs)); err != nil {
		t.Fatal(err)
	}
	if want := map[string]bool{"a b": true, "a b #2": false}; !maps.Equal(r.Tests, want) {
		t.Errorf("tests = %v; want %v", r.Tests, want)
	}
	for _, bad := range []string{"{", `[{"SpecReports": [{"LeafNodeType": "BeforeSuite", "State": "failed"}]}]`} {
		if err := r.readSpecs([]byte(bad)); err == nil {
			t.Errorf("%s was accepted", bad)
		}
	}
}

func TestReport_countsTestsThatPassOnTheRealServer(t *testing.T) {
	s := suite{name: "a/b", floor: 1}
	fake := &result{Tests: map[string]bool{"one": true, "two": false, "three": false}, Took: time.Second}
	real := &result{Tests: map[string]bool{"one": true, "two": true, "three": false}, Took: time.Minute}
	same := &result{Tests: map[string]bool{"one": true, "two": false}, Took: time.Minute}
	low := s
	low.floor = 2
	for _, c := range []struct {
		row  row
		want string
		ok   bool
	}{
		{row{suite: s, fake: fake, real: real}, "SUITES passed 1 of 2\n", false},
		{row{suite: s, fake: fake, real: same}, "SUITES passed 1 of 1\n", true},
		{row{suite: s, fake: fake}, "SUITES passed 1 of 3\n", true},
		{row{suite: low, fake: fake}, "SUITES passed 1 of 3\n", false},
	} {
		var out strings.Builder
		err := report{c.row}.printAndCheckThresholds(&out)
		if !strings.HasSuffix(out.String(), c.want) || (err == nil) != c.ok {
			t.Errorf("the report is\n%s\nerror %v; want it to end with %s and success %v", out.String(), err, c.want, c.ok)
		}
		if strings.Contains(out.String(), "a/b: two\n") == (c.row.real == same) {
			t.Errorf("the report is\n%s\nwant the tests that fail only on harktest", out.String())
		}
	}
}

func TestRun_leavesNothingWhenInterrupted(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if err := run(ctx, options{quick: true}, io.Discard); err == nil {
		t.Error("an interrupted run succeeded")
	}
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("the folder for temporary files has %v, %v; want nothing", left, err)
	}
}
