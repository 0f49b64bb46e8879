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

// This file plays the references: the runs of Check that have no fault.
// Together they form the baseline, with which all other runs are compared. That
// is only meaningful if the controller works without a fault, so the references
// are also checked for loops, for lasting errors, and for having any effect.

// playReference plays the scenario without a fault. It ends the test if that fails.
func (c *checker) playReference(t *testing.T, o trialOptions) *trial {
	t.Helper()
	run := c.play(t, o)

	switch {
	case isDuplicateName(run.exitErr):
		t.Fatalf("harktest: the controller cannot start twice: %v\n"+
			"Set Controller.SkipNameValidation in the manager's options.",
			selfComparison(run).HideSecrets(run.exitErr.Error()))
	case run.exitErr != nil:
		// This comes before run.failure, because a step may have failed as a result.
		t.Fatalf("harktest: without any fault, the controller has returned an error: %v",
			selfComparison(run).HideSecrets(errors.Join(run.exitErr, run.failure).Error()))
	case run.failure != nil:
		t.Fatalf("harktest: without any fault: %v\nThe last changes:\n    %s",
			selfComparison(run).HideSecrets(run.failure.Error()),
			strings.Join(selfComparison(run).LastChanges(), "\n    "))
	}
	return run
}

// isDuplicateName reports whether err is controller-runtime's refusal to create
// a second controller of the same name in one process. That error has no type,
// so its text is matched. The result only selects a hint.
func isDuplicateName(err error) bool {
	if err == nil {
		return false
	}
	return strings.Contains(err.Error(), "name") && strings.Contains(err.Error(), "already exists")
}

// playWithoutFaults plays the references, sets the baseline and
// Report.Evidence, and returns the first reference. It fails t and returns nil
// if the controller loops, or if it has a panic or a violation of the invariant
// that is not accepted.
func (c *checker) playWithoutFaults(t *testing.T) *trial {
	t.Helper()
	var trials []*trial
	var runs []*history.Run
	for variant := range referenceRuns {
		run := c.playReference(t, trialOptions{lastStep: len(c.scenario.Steps), variant: variant})
		loop := c.findLoop(t, run)
		c.raise(t, loop)
		if len(loop.symptoms) > 0 || slices.ContainsFunc(problemsOf(run), c.failsTest) {
			t.Error("harktest: no fault was injected, because the controller fails without one")
			return nil
		}

		if variant == 0 {
			c.chooseUser(run)
			c.collectForbidden(t, run)
		}
		trials = append(trials, run)
		runs = append(runs, &run.history)
	}
	c.baseline = history.NewBaseline(runs...)

	// Report how the runs differ among themselves, which judgeStep does in notes.
	// Its finding is ignored: a run that is part of the baseline cannot differ
	// from all runs in it, so each difference has an excuse.
	for _, run := range trials[1:] {
		comparison := c.compare(t, run, c.baseline)
		for step := range run.lastStep + 1 {
			c.judgeStep(t, run, comparison, step)
		}
	}

	c.collectEvidence(t, trials[0])
	return trials[0]
}

// collectEvidence fills in Report.Evidence, which tells the user what the
// controller did in a reference. It adds notes on anything that would make the
// faults meaningless, and fails t if the controller has changed nothing at all.
func (c *checker) collectEvidence(t *testing.T, run *trial) {
	t.Helper()
	comparison := c.compare(t, run, c.baseline)
	hasEffect := false
	for step := range run.lastStep + 1 {
		c.collectEvidenceOfStep(t, run, comparison, step)
		hasEffect = hasEffect || len(comparison.Effects(step)) > 0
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

// collectEvidenceOfStep does the work of collectEvidence for one step. If the
// controller had errors in the step, it also checks that they end.
func (c *checker) collectEvidenceOfStep(
	t *testing.T, run *trial, comparison history.Comparison, step int,
) {
	t.Helper()
	name := c.scenario.describeStep(step)
	effects := comparison.Effects(step)

	line := name + ": " + cmp.Or(strings.Join(effects, ", "), "nothing")
	if errs := run.errorsIn(step); len(errs) > 0 {
		line += fmt.Sprintf("; errors: %d, the last one: %s",
			len(errs), comparison.HideSecrets(errs[len(errs)-1].text))
		c.checkRecovery(t, run, step)
	}
	c.report.Evidence = append(c.report.Evidence, line)

	// A controller may have nothing to do at its start, or after a deletion.
	expectsEffect := step > 0 && !run.deletesIn(step)
	if expectsEffect && len(effects) == 0 {
		c.note("%s has had no effect: "+
			"does the controller fail there, or not watch the object?", name)
	}
	if late := run.history.LateChanges(step); len(late) > 0 {
		c.note("the controller is not at rest when %s ends; "+
			"unless it follows a schedule, raise Scenario.Settle\n    %v",
			name, comparison.Restless(late))
	}
}

// checkRecovery reports a controller whose errors in a step do not end. It
// plays the scenario again up to that step, waits longer, and restarts the
// controller. The restart is needed because a failing controller is silent
// after a terminal error or in a long backoff.
func (c *checker) checkRecovery(t *testing.T, run *trial, step int) {
	t.Helper()
	longer := c.playReference(t, trialOptions{
		lastStep:      step,
		patience:      patience,
		restartsAtEnd: true,
	})

	// Errors count as lasting only if they span at least the time of one step.
	errs := longer.errorsIn(step)
	if len(errs) == 0 || errs[len(errs)-1].at-errs[0].at < c.scenario.Settle {
		return
	}

	// Lasting errors need not be a defect: a later step may bring what the
	// controller needs, or this step may have deleted it. So they raise an alarm
	// only in the last step before the final deletions, or if they leave a
	// deletion unfinished at the end.
	blocksDeletion := step == run.lastStep && longer.hasUnfinishedDeletion()
	mustSucceed := step == run.lastStepBeforeDeletions() || blocksDeletion

	comparison := selfComparison(longer)
	text := comparison.HideSecrets(longer.errorAfterRestart())
	if text == "" || !mustSucceed {
		c.note("after %s, the errors go on for a while: %s",
			c.scenario.describeStep(step), comparison.HideSecrets(errs[len(errs)-1].text))
		return
	}

	firstLine, _, _ := strings.Cut(comparison.Canonical(text), "\n")
	s := symptom{
		name: "failing (" + firstLine + ")",
		text: "the controller keeps failing: " + text,
	}
	c.raise(t, finding{trial: longer, step: step, symptoms: []symptom{s}, comparison: comparison})
}

// patientBaseline returns the baseline against which a difference is confirmed.
// Its runs end with the given step, and then give the controller the same extra
// time (patience) as the confirming runs. They are played when first needed.
func (c *checker) patientBaseline(t *testing.T, step int) *history.Baseline {
	t.Helper()
	if c.patient[step] == nil {
		var runs []*history.Run
		for variant := range confirmations {
			options := trialOptions{lastStep: step, patience: patience, variant: variant}
			reference := c.playReference(t, options)
			runs = append(runs, &reference.history)
		}
		c.patient[step] = c.baseline.With(runs...)
	}
	return c.patient[step]
}

// selfComparison returns the comparison of a run with itself. It serves callers
// that need no baseline, and only want to describe the run's changes or hide its
// Secrets. The run is passed to NewBaseline twice, because that needs two runs.
func selfComparison(r *trial) history.Comparison {
	return history.NewBaseline(&r.history, &r.history).Compare(&r.history, history.Rules{})
}

// findLoop returns a finding with a symptom if the controller does not come to
// rest in a reference, and otherwise an empty finding. It may play a longer run
// to be sure, and ends the test if the controller merely needs more time than
// Scenario.Settle.
func (c *checker) findLoop(t *testing.T, run *trial) finding {
	t.Helper()
	if run.isRunaway {
		return runawayOf(run, selfComparison(run))
	}

	for step := range run.lastStep + 1 {
		if !run.isRestless(step, c.scenario.Settle) {
			continue
		}

		// A longer run tells a loop from a controller that is merely slow.
		longer := c.playReference(t, trialOptions{lastStep: step, patience: patience})
		if longer.isRunaway {
			return runawayOf(longer, selfComparison(longer))
		}
		if !longer.isRestless(step, c.scenario.Settle+patience) {
			t.Fatalf("harktest: %v after %s the controller is still at work: raise Scenario.Settle",
				c.scenario.Settle, c.scenario.describeStep(step))
		}

		d := selfComparison(longer).Restless(longer.history.LateChanges(step))
		return finding{
			trial:      longer,
			step:       step,
			symptoms:   []symptom{symptomOf(d)},
			comparison: selfComparison(longer),
		}
	}
	return finding{}
}

// A controller is restless if it makes a change every restlessInterval on
// average, and at least minRestlessChanges in all.
const (
	restlessInterval   = 3 * time.Second
	minRestlessChanges = 3
)

// isRestless reports whether the controller was restless in the last quarter of
// the wait that followed a step.
func (r *trial) isRestless(step int, wait time.Duration) bool {
	lastQuarter := wait / 4
	threshold := max(int(lastQuarter/restlessInterval), minRestlessChanges)
	return len(r.history.LateChanges(step)) >= threshold
}

// playLateStart returns a run in which the controller starts only after a step,
// and so sees none of the earlier states. It returns nil if that run fails. The
// run is played only once for each step.
func (c *checker) playLateStart(t *testing.T, step int) *history.Run {
	t.Helper()
	if run, isPlayed := c.lateStarts[step]; isPlayed {
		return run
	}

	r := c.play(t, trialOptions{lastStep: step, startsLate: true, patience: patience})

	// If the run failed, the entry stays nil, which keeps it from being played
	// again.
	c.lateStarts[step] = nil
	hasFailed := r.exitErr != nil || len(r.problems) > 0 || r.isRunaway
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

// lastStepBeforeDeletions returns the last step in which the user deleted
// nothing, or 1 if there is none.
func (r *trial) lastStepBeforeDeletions() int {
	step := r.lastStep
	for step > 1 && r.deletesIn(step) {
		step--
	}
	return step
}
