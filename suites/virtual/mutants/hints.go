package main

import (
	"encoding/json"
	"os"
	"path/filepath"
)

// Most of a run is spent on the seeds and tests that come before the one that catches
// a bug. This file remembers that one, so that the next run can begin with it. A hint
// changes only the order within a suite: if it fails to catch the bug, the whole suite
// runs as it would have without it.

// hintsFile is relative to the repository's root.
const hintsFile = "bin/mutants-hints.json"

// hint is the part of a suite that has caught a bug. Its fields are those of suite.
type hint struct {
	Dir        string
	Simulation bool
	Tests      string
	Seed       string
}

// hints has a hint for the name of each bug that has been caught.
type hints map[string]hint

// readHints returns no hints if the file is missing or damaged, which only costs time.
func readHints(path string) hints {
	var h hints
	content, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(content, &h) != nil || h == nil {
		return hints{}
	}
	return h
}

func (h hints) write(path string) error {
	content, err := json.MarshalIndent(h, "", "\t")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o600)
}

func (h hints) remember(b bug, caughtBy suite) {
	h[b.name] = hint{Dir: caughtBy.dir, Simulation: caughtBy.simulation, Tests: caughtBy.tests, Seed: caughtBy.seed}
}

// insertInto returns the suites, with the part that has caught the bug before its suite.
func (h hints) insertInto(suites []suite, b bug) (all []suite) {
	hint := h[b.name]
	for _, whole := range suites {
		part := whole
		part.tests = hint.Tests
		part.seed = hint.Seed
		if hint.Dir == whole.dir && hint.Simulation == whole.simulation && part != whole {
			all = append(all, part)
		}
		all = append(all, whole)
	}
	return all
}
