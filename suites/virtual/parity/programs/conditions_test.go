package programs

import (
	"testing"
	"time"
)

// A condition that had no effect would let every program pass.
func TestConditions_takeEffectOnThePeer(t *testing.T) {
	const second = time.Second
	edit := event{at: 20 * second, what: editTask, task: taskName(0)}
	wrongFor := func(least time.Duration) func(outcome) bool {
		return func(o outcome) bool { return o.longestWrong >= least && len(o.defects) == 0 }
	}
	neverSettles := func(o outcome) bool { return o.overBudget }

	for name, test := range map[string]struct {
		description
		shows func(outcome) bool
	}{
		"no condition": {
			description{events: []event{edit}},
			func(o outcome) bool { return o.longestWrong < second && o.writes == 2 && len(o.defects) == 0 },
		},
		"a lag": {
			description{lags: map[resource]time.Duration{tasks: 3 * second}, events: []event{edit}},
			wrongFor(3 * second),
		},
		"a silent watch": {
			description{events: []event{
				{at: 10 * second, what: silentWatch, resource: tasks, lasts: time.Minute},
				edit,
			}},
			wrongFor(45 * second),
		},
		"slow lists": {description{listDelay: 3 * second}, wrongFor(3 * second)},
		"throttled lists": {
			description{events: []event{{what: throttleLists, lasts: 10 * second}}},
			wrongFor(10 * second),
		},
		"expired watches": {
			description{events: []event{
				{at: 10 * second, what: throttleLists, lasts: 30 * second},
				{at: 15 * second, what: expireWatches},
				edit,
			}},
			wrongFor(15 * second),
		},
		"a crash": {
			description{events: []event{{at: 18 * second, what: crash}, edit}},
			wrongFor(10 * second),
		},
		"another writer": {
			description{events: []event{
				{what: otherWriter, resource: tasks, period: second, lasts: 20 * second},
			}},
			func(o outcome) bool { return o.reconciles >= 20 },
		},
		"a webhook": {
			description{
				stamped: configMaps,
				steps:   []step{{action: keepChild, verb: byApply, manner: everyTime}},
			},
			neverSettles,
		},
	} {
		test.tasks = 1
		test.statusVerb = byPatch
		if o := (trial{description: test.description, side: peer, budget: 50}).run(t); !test.shows(o) {
			t.Errorf("%s: the outcome is %+v", name, o)
		}
	}
}
