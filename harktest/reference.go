package harktest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest/internal/history"
)

// playReference plays the scenario without a fault. It ends the test if that fails.
func (c *checker) playReference(t *testing.T, o trialOptions) *trial {
	t.Helper()
	r := c.play(t, o)

	// This error of controller-runtime has no type. Its text only selects a hint.
	hasDuplicateName := r.exit != nil && strings.Contains(r.exit.Error(), "name") &&
		strings.Contains(r.exit.Error(), "already exists")

	switch {
	case hasDuplicateName:
		t.Fatalf("harktest: the controller cannot start twice: %v\n"+
			"Set Controller.SkipNameValidation in the manager's options.", r.exit)
	case r.exit != nil:
		// This comes before r.failure, because a step may have failed as a result.
		t.Fatalf("harktest: without any fault, the controller has returned an error: %v",
			selfComparison(r).HideSecrets(errors.Join(r.exit, r.failure).Error()))
	case r.failure != nil:
		t.Fatalf("harktest: without any fault: %v\nThe last changes:\n    %s",
			selfComparison(r).HideSecrets(r.failure.Error()),
			strings.Join(selfComparison(r).LastChanges(), "\n    "))
	}
	return r
}

// playWithoutFaults sets the baseline, and returns one of its runs. It returns
// nil if a loop leaves nothing to compare with.
func (c *checker) playWithoutFaults(t *testing.T) *trial {
	t.Helper()
	var trials []*trial
	var runs []*history.Run
	for variant := range references {
		r := c.playReference(t, trialOptions{lastStep: len(c.scenario.Steps), variant: variant})
		loop := c.findLoop(t, r)
		c.raise(t, loop)
		if len(loop.symptoms) > 0 || slices.ContainsFunc(problemsOf(r), c.hasFailed) {
			t.Error("harktest: no fault was injected, because the controller fails without one")
			return nil
		}

		trials = append(trials, r)
		runs = append(runs, &r.history)
	}
	c.baseline = history.NewBaseline(runs...)

	// Report how the runs differ among themselves. Each difference is only a note,
	// because the run is part of the baseline.
	for _, r := range trials[1:] {
		comparison := c.compare(t, r, c.baseline)
		for step := range r.lastStep + 1 {
			c.find(t, r, comparison, step)
		}
	}

	c.collectEvidence(t, trials[0])
	return trials[0]
}

// collectEvidence records what a run without a fault has done, and reports what
// would make the faults meaningless.
func (c *checker) collectEvidence(t *testing.T, r *trial) {
	t.Helper()
	comparison := c.compare(t, r, c.baseline)
	hasEffect := false
	for step := range r.lastStep + 1 {
		name := c.scenario.describeStep(step)
		effects := comparison.Effects(step)
		hasEffect = hasEffect || len(effects) > 0

		line := name + ": " + cmp.Or(strings.Join(effects, ", "), "nothing")
		if errs := r.errorsIn(step); len(errs) > 0 {
			line += fmt.Sprintf("; errors: %d, the last one: %s",
				len(errs), comparison.HideSecrets(errs[len(errs)-1].text))
			c.checkRecovery(t, r, step)
		}
		c.report.Evidence = append(c.report.Evidence, line)

		if step > 0 && len(effects) == 0 && !r.deletesIn(step) {
			c.note("%s has had no effect: does the controller fail there, or not watch the object?",
				name)
		}
		if late := r.history.LateChanges(step); len(late) > 0 {
			c.note("the controller is not at rest when %s ends; "+
				"unless it follows a schedule, raise Scenario.Settle\n    %v",
				name, comparison.Restless(late))
		}
	}

	for _, name := range c.baseline.NeverReady() {
		c.note("%s is never True, also without a fault; "+
			"so the controller may wait for something that Scenario.Others must provide", name)
	}

	if !hasEffect {
		t.Error("harktest: the controller has changed nothing, so no write got a fault: " +
			"does it use the config that it gets, and watch the objects of the steps? " +
			"If it follows a schedule, see Scenario.Steps for the clock.")
	}
}

// checkRecovery reports a controller whose errors in a step do not end. It
// restarts the controller to find out, because after a terminal error or in a
// long backoff, a failing controller is silent.
func (c *checker) checkRecovery(t *testing.T, r *trial, step int) {
	t.Helper()
	longer := c.playReference(t, trialOptions{
		lastStep:      step,
		patience:      patience,
		restartsAtEnd: true,
	})
	errs := longer.errorsIn(step)
	if len(errs) == 0 || errs[len(errs)-1].at-errs[0].at < c.scenario.Settle {
		return
	}

	// Errors are only a note if a later step may bring what the controller needs,
	// or if this step takes it away. So the controller must succeed in the last
	// step before the final deletions, and must not leave a deletion unfinished.
	lastToBuild := r.lastStep
	for lastToBuild > 1 && r.deletesIn(lastToBuild) {
		lastToBuild--
	}
	mustSucceed := step == lastToBuild || step == r.lastStep && longer.hasUnfinishedDeletion()

	comparison := selfComparison(longer)
	text := comparison.HideSecrets(longer.errorAfterRestart())
	if text == "" || !mustSucceed {
		c.note("after %s, the errors go on for a while: %s",
			c.scenario.describeStep(step), comparison.HideSecrets(errs[len(errs)-1].text))
		return
	}

	firstLine, _, _ := strings.Cut(comparison.Canonical(text), "\n")
	s := symptom{"failing (" + firstLine + ")", "the controller keeps failing: " + text}
	c.raise(t, finding{trial: longer, step: step, symptoms: []symptom{s}, comparison: comparison})
}

// patientBaseline returns the baseline of runs that end with a step, and then go
// on for the time of patience. It plays them when they are first needed.
func (c *checker) patientBaseline(t *testing.T, step int) *history.Baseline {
	t.Helper()
	if c.patient[step] == nil {
		var runs []*history.Run
		for variant := range confirmations {
			runs = append(runs, &c.playReference(t, trialOptions{
				lastStep: step,
				patience: patience,
				variant:  variant,
			}).history)
		}
		c.patient[step] = c.baseline.With(runs...)
	}
	return c.patient[step]
}

// selfComparison returns the comparison of a run with itself, which can describe
// its changes.
func selfComparison(r *trial) history.Comparison {
	return history.NewBaseline(&r.history, &r.history).Compare(&r.history, history.Rules{})
}

// findLoop returns a finding with a symptom if the controller does not come to
// rest without a fault.
func (c *checker) findLoop(t *testing.T, r *trial) finding {
	t.Helper()
	// LateChanges covers the last quarter of the wait.
	isBusy := func(r *trial, step int, wait time.Duration) bool {
		return len(r.history.LateChanges(step)) >= max(int(wait/4/restlessRate), 3)
	}
	if r.isRunaway {
		return runawayOf(r, selfComparison(r))
	}

	for step := range r.lastStep + 1 {
		if !isBusy(r, step, c.scenario.Settle) {
			continue
		}

		// A longer run tells a loop from a controller that is merely slow.
		longer := c.playReference(t, trialOptions{lastStep: step, patience: patience})
		if longer.isRunaway {
			return runawayOf(longer, selfComparison(longer))
		}
		if !isBusy(longer, step, c.scenario.Settle+patience) {
			t.Fatalf("harktest: %v after %s the controller is still at work: raise Scenario.Settle",
				c.scenario.Settle, c.scenario.describeStep(step))
		}

		d := selfComparison(longer).Restless(longer.history.LateChanges(step))
		return finding{
			trial:      longer,
			step:       step,
			symptoms:   []symptom{{d.Name(), d.String()}},
			comparison: selfComparison(longer),
		}
	}
	return finding{}
}

// lateStart returns the run in which the controller starts only after a step, or
// nil if that has failed.
func (c *checker) lateStart(t *testing.T, step int) *history.Run {
	t.Helper()
	if run, isPlayed := c.lateStarts[step]; isPlayed {
		return run
	}

	r := c.play(t, trialOptions{lastStep: step, startsLate: true, patience: patience})
	c.lateStarts[step] = nil
	hasFailed := r.exit != nil || len(r.problems) > 0 || r.isRunaway
	if _, isReached := r.history.Checkpoints[step]; isReached && !hasFailed {
		c.lateStarts[step] = &r.history
	}
	return c.lateStarts[step]
}

// hasUnfinishedDeletion reports whether an object that a step has deleted is
// still there.
func (r *trial) hasUnfinishedDeletion() bool {
	return slices.ContainsFunc(r.history.Changes, func(c history.Change) bool {
		return c.IsDeletionByUser() && !r.isGone[c.Old.Meta().GetUID()]
	})
}

// deletesIn reports whether the user has deleted an object in a step.
func (r *trial) deletesIn(step int) bool {
	return slices.ContainsFunc(r.history.Changes, func(c history.Change) bool {
		return c.Step == step && c.IsDeletionByUser()
	})
}
