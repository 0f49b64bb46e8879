package main

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestBugs_applyToExactlyOnePlace(t *testing.T) {
	t.Chdir("../../..")
	names := map[string]bool{}
	for _, b := range bugs {
		if names[b.name] {
			t.Errorf("two bugs are named %s", b.name)
		}
		names[b.name] = true
		if !strings.Contains(b.wrong, "BUG") {
			t.Errorf("bug %s has no switch", b.name)
		}
		if _, err := plant([]bug{b}); err != nil {
			t.Error(err)
		}
	}
	tables := []iter.Seq[string]{
		maps.Keys(beyondSimulation), maps.Keys(oracleRules), maps.Keys(outageCells),
		slices.Values(unlikeStock), slices.Values(worseThanPeer), slices.Values(ofPruning),
	}
	for _, table := range tables {
		for name := range table {
			if !names[name] {
				t.Errorf("a table in bugs.go has %s, which is no bug", name)
			}
		}
	}
	if _, err := plant(bugs); err != nil && !t.Failed() {
		t.Errorf("two edits overlap: %v", err)
	}
}
