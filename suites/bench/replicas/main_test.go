package main

import (
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
)

// TestMain also runs the test binary as a replica.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "work" {
		main()
	}
	os.Exit(m.Run())
}

func TestRollOut_countsTheListsOfRealProcesses(t *testing.T) {
	c, err := newCluster(100)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	b := &bench{out: t.Output(), leaseDuration: time.Minute}
	lists, err := b.rollOut(t.Context(), c, job{Shards: 1, Divide: true})
	if err != nil {
		t.Fatal(err)
	}

	lacksLists := lists.full["pods"] == 0 || lists.small["pods"] == 0
	if lacksLists || b.runs == 0 || b.overlaps > 0 {
		t.Errorf("lists %v, %d runs, %d overlaps; want lists of both sorts, and runs without an overlap",
			lists, b.runs, b.overlaps)
	}
}

func TestCountLists_countsEachListOnce(t *testing.T) {
	counts := countLists([]harktest.Request{
		{Resource: "pods", Verb: "list"},
		{Resource: "pods", Verb: "list", Query: url.Values{"continue": {"next"}}},
		{Resource: "pods", Verb: "watch"},
		{Resource: "pods", Verb: "watch", Query: url.Values{"sendInitialEvents": {"true"}}},
		{Resource: "pods", Verb: "list", Query: url.Values{"fieldSelector": {"metadata.name=none"}}},
		{Resource: "pods", Verb: "list", Query: url.Values{"limit": {"1"}}},
	})
	if counts.full["pods"] != 2 || counts.small["pods"] != 2 {
		t.Errorf("got %v; want 2 full lists and 2 small ones", counts)
	}
}

func TestRelativeShare_isOneForAnEvenShare(t *testing.T) {
	got := relativeShare(4, cacheSize{50, 25}, cacheSize{100, 100})
	if want := (cacheSize{2, 1}); got != want {
		t.Errorf("got %+v; want %+v", got, want)
	}
}

func TestRuns_showOverlapsAndPauses(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	runs := []probeRun{
		{"a", at(0), at(2), 1}, {"b", at(1), at(2), 2}, {"a", at(1), at(3), 2},
		{"a", at(8), at(9), 1},
	}
	overlaps := countOverlaps(runs)
	pause := longestPause(runs, at(4))
	if overlaps != 1 || pause != 5*time.Second {
		t.Errorf("%d overlaps and a pause of %v; want 1 and 5s", overlaps, pause)
	}
}
