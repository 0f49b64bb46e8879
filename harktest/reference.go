package harktest

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/harktest/internal/service"
)

// playReference plays the scenario without a fault. It ends the test if that fails.
func (c *checker) playReference(t *testing.T, o trialOptions) *trial {
	t.Helper()
	r := c.play(t, o)
	switch {
	case r.exit != nil && strings.Contains(r.exit.Error(), "name") && strings.Contains(r.exit.Error(), "already exists"):
		t.Fatalf("harktest: the controller cannot start twice: %v\nSet Controller.SkipNameValidation in the manager's options.", r.exit)
	case r.exit != nil: // a step may have failed because of it
		t.Fatalf("harktest: without any fault, the controller has returned an error: %v", errors.Join(r.exit, r.failure))
	case r.failure != nil:
		t.Fatalf("harktest: without any fault: %v\nThe last changes:\n    %s", r.failure, strings.Join(alone(r).LastChanges(), "\n    "))
	}
	return r
}

// playWithoutFaults sets the baseline, and returns one of its runs. It returns nil if a defect leaves nothing to compare with.
func (c *checker) playWithoutFaults(t *testing.T) *trial {
	t.Helper()
	var runs []*history.Run
	var first *trial
	for variant := range references {
		r := c.playReference(t, trialOptions{lastStep: len(c.scenario.Steps), variant: variant})
		first = cmp.Or(first, r)
		if f := c.findWithoutFault(t, r); f != nil {
			c.raise(t, plan{}, f)
			t.Error("harktest: no fault was injected, because the controller fails without one")
			return nil
		}
		runs = append(runs, &r.history)
	}
	c.baseline = history.NewBaseline(runs...)
	for step := range len(c.scenario.Steps) + 1 {
		if differences, comparison := c.baseline.Inconsistency(step, history.Rules{Ignores: c.ignores}); len(differences) > 0 {
			f := newFinding(step, differences, comparison)
			f.name = "unstable " + f.name
			c.raise(t, plan{}, f)
			break
		}
	}
	for _, name := range c.baseline.NeverReady() {
		t.Logf("note: %s is never True, also without a fault; so the controller may wait for something that Scenario.Others must provide", name)
	}
	c.report.Writes = len(first.writes)
	for _, w := range first.writes {
		if !w.hasChanged && w.code < http.StatusMultipleChoices {
			c.report.NoOps++
		}
	}
	return first
}

// alone returns the comparison of a run with itself, which can describe its changes.
func alone(r *trial) history.Comparison {
	return history.NewBaseline(&r.history, &r.history).Compare(&r.history, history.Rules{})
}

// findWithoutFault returns a defect that one run without a fault shows by itself, or nil.
func (c *checker) findWithoutFault(t *testing.T, r *trial) *finding {
	t.Helper()
	isBusy := func(r *trial, step int, wait time.Duration) bool {
		return len(r.history.LateChanges(step)) >= max(int(wait/4/restlessRate), 3)
	}
	if f := findWithoutComparing(r, alone); f != nil {
		return f
	}
	for step := range r.lastStep + 1 {
		if !isBusy(r, step, c.scenario.Settle) {
			continue
		}
		longer := c.playReference(t, trialOptions{lastStep: step, patience: patience})
		if f := findWithoutComparing(longer, alone); f != nil {
			return f
		}
		if !isBusy(longer, step, c.scenario.Settle+patience) {
			t.Fatalf("harktest: %v after %s the controller is still at work: raise Scenario.Settle", c.scenario.Settle, c.scenario.describeStep(step))
		}
		comparison := alone(longer)
		return loop(step, comparison, comparison.Restless(longer.history.LateChanges(step)))
	}
	return nil
}

// ignoresTime reports whether a brief run without a fault equals the full ones. It does not if a timer makes the controller act.
func (c *checker) ignoresTime(t *testing.T, reference *trial) bool {
	t.Helper()
	var previous time.Duration
	for _, change := range reference.history.Changes {
		stepBegan := time.Duration(change.Step) * c.scenario.Settle
		if change.Author != service.User && change.At-max(previous, stepBegan) >= quietTime {
			return false
		}
		previous = change.At
	}
	r := c.play(t, trialOptions{lastStep: reference.lastStep, isBrief: true})
	if r.failure != nil || r.problem != nil {
		return false
	}
	comparison := c.baseline.Compare(&r.history, history.Rules{Ignores: c.ignores})
	for step := range r.lastStep + 1 {
		if _, isReached := r.history.Checkpoints[step]; !isReached || len(comparison.At(step)) > 0 {
			return false
		}
	}
	return true
}

// playLateStart plays the run in which the controller starts only after a step. It returns false if it has done so before.
func (c *checker) playLateStart(t *testing.T, step int) bool {
	t.Helper()
	if _, isPlayed := c.lateStarts[step]; isPlayed {
		return false
	}
	r := c.play(t, trialOptions{lastStep: step, startsLate: true, patience: patience})
	c.lateStarts[step] = nil
	hasFailed := r.exit != nil || r.problem != nil || r.isRunaway
	if _, isReached := r.history.Checkpoints[step]; isReached && !hasFailed {
		c.lateStarts[step] = &r.history
	}
	return true
}

// findScheduled returns the resources that the controller still changes long after a step, if it still creates objects then, as
// for a CronJob. Their state depends on how long the step has lasted, so a plan that cuts it short cannot be judged by them.
func (c *checker) findScheduled(t *testing.T, step int) (resources []string) {
	t.Helper()
	late := c.playReference(t, trialOptions{lastStep: step, patience: patience}).history.LateChanges(step)
	if !slices.ContainsFunc(late, func(change history.Change) bool { return change.Old == nil }) {
		return nil
	}
	for _, change := range late {
		resources = append(resources, change.Resource)
	}
	slices.Sort(resources)
	resources = slices.Compact(resources)
	t.Logf("the controller works by a schedule, so plans that cut %s short do not compare %v", c.scenario.describeStep(step), resources)
	return resources
}
