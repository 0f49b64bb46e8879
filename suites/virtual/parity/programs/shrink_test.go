package programs

import (
	"iter"
	"maps"
	"slices"
	"testing"
	"time"
)

// shrink simplifies a description for as long as it still fails.
func shrink(d description, fails func(description) bool) description {
	for progress := true; progress; {
		progress = false
		// After a success the same index names the next simplification.
		for i := 0; ; {
			candidates := d.simplifications()
			if i >= len(candidates) {
				break
			}
			if fails(candidates[i]) {
				d = candidates[i]
				progress = true
			} else {
				i++
			}
		}
	}
	return d
}

// simplifications returns the descriptions that lack a part of d. They share
// no changed slice or map with it.
func (d description) simplifications() (simpler []description) {
	add := func(change func(*description)) {
		candidate := d
		change(&candidate)
		simpler = append(simpler, candidate)
	}

	// These come first, because they make all further runs much cheaper.
	for fewer := 1; fewer < d.tasks; fewer++ {
		add(func(c *description) { c.tasks = fewer })
	}
	if len(d.events) > 1 {
		add(func(c *description) { c.events = nil })
	}
	if len(d.traits) > 1 {
		add(func(c *description) { c.traits = nil })
	}

	for events := range withoutOne(d.events) {
		add(func(c *description) { c.events = events })
	}
	for steps := range withoutOne(d.steps) {
		add(func(c *description) { c.steps = steps })
	}
	for traits := range withoutOne(d.traits) {
		add(func(c *description) { c.traits = traits })
	}
	for _, r := range resources {
		if d.lags[r] > 0 {
			add(func(c *description) {
				c.lags = maps.Clone(d.lags)
				delete(c.lags, r)
			})
		}
	}
	if d.timeout > 0 {
		add(func(c *description) { c.timeout = 0 })
	}
	if d.listDelay > 0 {
		add(func(c *description) { c.listDelay = 0 })
	}
	if d.stamped != "" {
		add(func(c *description) { c.stamped = "" })
	}
	return simpler
}

func withoutOne[T any](all []T) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		for i := range all {
			if !yield(slices.Concat(all[:i], all[i+1:])) {
				return
			}
		}
	}
}

func TestShrink_keepsOnlyWhatAFailureNeeds(t *testing.T) {
	large := description{
		steps:      []step{{action: getTask}, {action: listTasks}, {action: work, period: time.Second}},
		statusVerb: byPatch,
		traits:     []trait{oneWorker, reportsErrors},
		timeout:    time.Second,
		tasks:      8,
		lags:       map[resource]time.Duration{tasks: time.Second, pods: time.Second},
		listDelay:  time.Second,
		stamped:    pods,
		events:     []event{{what: expireWatches}, {what: restart}},
	}
	small := shrink(large, func(d description) bool {
		return d.does(listTasks) && d.has(reportsErrors) && d.tasks >= 2 && d.lags[tasks] > 0
	})

	const want = `Each reconcile does this:
  1. list the Tasks
  2. write the status, by merge patch
The program
  - reports its last error in the status
The conditions:
  - Tasks at the start: 2
  - the watch of tasks is 1s late
`
	if small.String() != want {
		t.Errorf("shrunk to\n%s\nwant\n%s", small, want)
	}
}
