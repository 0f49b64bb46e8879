package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestHints_putTheCatchingPartBeforeItsSuite(t *testing.T) {
	b := bug{name: "leak"}
	simulation := suite{dir: "a", simulation: true, seeds: 100}
	ordinary := suite{dir: "a"}
	suites := []suite{simulation, ordinary}

	oneSeed := simulation.narrowTo([]byte("--- FAIL: TestA (1s)\n    --- FAIL: TestA/seed=7 (1s)\n"))
	if want := "^TestA$/seed=7$"; oneSeed.tests != want {
		t.Errorf("narrowed to %q, want %q", oneSeed.tests, want)
	}
	oneTest := suite{dir: "a", tests: "^TestB$", seed: "42"}

	for name, test := range map[string]struct {
		caughtBy suite
		want     []suite
	}{
		"a seed":                         {oneSeed, []suite{oneSeed, simulation, ordinary}},
		"a test, after the simulation":   {oneTest, []suite{simulation, oneTest, ordinary}},
		"a whole suite":                  {ordinary, suites},
		"a suite that is no longer used": {suite{dir: "b", tests: "^TestB$"}, suites},
	} {
		path := filepath.Join(t.TempDir(), "bin", "hints.json")
		written := readHints(path)
		written.remember(b, test.caughtBy)
		if err := written.write(path); err != nil {
			t.Fatal(err)
		}
		if got := readHints(path).insertInto(suites, b); !slices.Equal(got, test.want) {
			t.Errorf("%s: tries %+v, want %+v", name, got, test.want)
		}
	}
}

func TestHints_ignoreADamagedFile(t *testing.T) {
	for _, content := range []string{`{"leak": {"Dir": "a"`, "null"} {
		path := filepath.Join(t.TempDir(), "hints.json")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if h := readHints(path); h == nil || len(h) > 0 {
			t.Errorf("%s gives %#v, want an empty map", content, h)
		}
	}
}
