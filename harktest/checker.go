package harktest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest/internal/bubble"
	"github.com/gocampus/hark/harktest/internal/history"
)

// A checker does the work of Check for one sequence of steps. It plays the
// scenario once for each plan, which describes a fault, and compares the state
// after each step with the baseline, a set of runs without a fault.
//
// A difference is at first only a suspicion. It becomes an alarm if it recurs
// in several longer runs, and then fails the test unless Scenario.Accept lists
// it. Otherwise it is logged as a note, together with an excuse: a text that
// says why it is no alarm.
type checker struct {
	*checkState
	scenario *Scenario
	// baseline is set before the first plan is tried.
	baseline *history.Baseline

	// patient caches the results of patientBaseline, by step.
	patient map[int]*history.Baseline
	// lateStarts caches the results of playLateStart, by step. A nil entry stands
	// for a run that failed, and is not played again.
	lateStarts map[int]*history.Run
}

// checkState is shared by all checkers of one call of Check: the one for the
// full scenario, and those that tryEarlyDeletion creates.
type checkState struct {
	*verdicts
	documents   documentCache
	permissions permissionCheck

	// skipsLatency is set once a run has stalled on a lock. All later runs then
	// leave out most of the latency of requests: see trial.simulateLatency.
	skipsLatency bool
	// hasStalled is set by giveUp, just before it ends the subtest of a run whose
	// clock has stopped. It tells tryAll to check that further runs are possible.
	hasStalled bool
}

func newChecker(s *Scenario, shared *checkState) *checker {
	return &checker{
		checkState: shared,
		scenario:   s,
		patient:    map[int]*history.Baseline{},
		lateStarts: map[int]*history.Run{},
	}
}

const (
	// patience is the time that a controller gets to repair a difference. It
	// covers the usual periods of RequeueAfter.
	patience = 15 * time.Minute
	// referenceRuns is the number of runs without a fault that form a baseline.
	// It takes three to tell a random value from one that is sometimes wrong.
	referenceRuns = 3
	// confirmations is the number of runs that must show an alarm again, and also
	// the number of runs without a fault that must not show it. One would not do:
	// a choice that depends on the order of a Go map goes the rare way in one of
	// eight runs, and a check has about a hundred runs.
	confirmations = 4
	// confirmationsOfValue is the number of runs that must show a differing field
	// again. It is higher, because a value may depend on which of two objects is
	// reconciled first.
	confirmationsOfValue = 10
)

// tryAll runs a subtest for each plan, and puts prefix before its name.
func (c *checker) tryAll(t *testing.T, prefix string, plans []plan) {
	t.Helper()
	for _, p := range plans {
		t.Run(prefix+p.name(), func(t *testing.T) {
			t.Helper()
			c.try(t, p)
		})

		// A stalled run is abandoned with the locks that it holds. If one of those
		// is in a package variable, all further runs would stall too, and be
		// skipped. So play a run without a fault, which ends the test if it stalls.
		if c.hasStalled {
			c.hasStalled = false
			c.playReference(t, trialOptions{lastStep: len(c.scenario.Steps)})
		}
	}
}

// tryEarlyDeletion tests a deletion that comes while the controller is still
// working on the creation. steps must end with that creation and that deletion.
func (c *checker) tryEarlyDeletion(t *testing.T, steps []Step) {
	t.Helper()
	short := *c.scenario
	short.Steps = steps
	shortChecker := newChecker(&short, c.checkState)

	// The shortened scenario needs a baseline of its own.
	var runs []*history.Run
	var reference *trial
	for variant := range referenceRuns {
		reference = shortChecker.play(t, trialOptions{lastStep: len(steps), variant: variant})
		if err := cmp.Or(reference.failure, reference.exitErr); err != nil || reference.isRunaway {
			c.note("%q was not tried right after the creation, "+
				"because that fails or loops without a fault (error: %v)",
				steps[len(steps)-1].Name, selfComparison(reference).HideSecrets(fmt.Sprint(err)))
			return
		}
		runs = append(runs, &reference.history)
	}
	shortChecker.baseline = history.NewBaseline(runs...)

	// Try only the plans in which the deletion comes before the controller has
	// finished with the creation. Steps count from 1, so the creation, which is
	// the last step but one, has the number len(steps)-1.
	creation := len(steps) - 1
	plans := slices.DeleteFunc(
		plansOf(&short, reference, shortChecker.baseline),
		func(p plan) bool { return !p.skipsStep() || p.step != creation },
	)
	shortChecker.tryAll(t, "early-deletion-", plans)
}

// play plays the scenario, and raises the alarms that need no confirmation:
// those for panics and for violations of the invariant. If the virtual clock
// stops because of a mutex, play tries once more without latency. After any
// other stall, it ends the test.
func (c *checker) play(t *testing.T, o trialOptions) *trial {
	t.Helper()
	o.skipsLatency = c.skipsLatency
	run := &trial{trialOptions: o, scenario: c.scenario, documents: &c.documents}
	currentTrial.Store(run)
	stall := bubble.Run(t, run.play)

	switch {
	case stall == nil:
		for _, f := range problemsOf(run) {
			c.raise(t, f)
		}
		c.collectForbidden(t, run)
	case stall.IsMutex() && !c.skipsLatency:
		// The controller may hold a lock during a request. That stops the clock only
		// if the request takes time, so try again without latency.
		c.skipsLatency = true
		return c.play(t, o)
	default:
		c.giveUp(t, o, stall)
	}
	return run
}

// giveUp ends a test whose virtual clock has stopped. The test fails if the run
// had no fault or is in an endless loop, and is skipped otherwise.
func (c *checker) giveUp(t *testing.T, o trialOptions, stall *bubble.StallError) {
	t.Helper()
	advice := adviceOnStall(stall)
	c.hasStalled = true
	if o.plan.fault == noFault || stall.IsBusy() {
		t.Fatalf("harktest: the controller cannot run in virtual time. %s\n%v", advice, stall)
	}
	c.note("%s was NOT TESTED, because the controller has stalled. %s\n%v", t.Name(), advice, stall)
	t.Skip("the controller has stalled: see the notes")
}

// adviceOnStall tells the user why a controller stops the virtual clock.
func adviceOnStall(stall *bubble.StallError) string {
	switch {
	case stall.IsBusy():
		return "It keeps computing without a pause or a request, as in an endless loop."
	case stall.IsMutex():
		return "It waits for a mutex whose holder sleeps, waits for a slow request or has ended. " +
			"Hold none during requests, and reset one in a package variable in Scenario.Controller."
	}
	return "It waits for something outside of the test, " +
		"such as a socket or a channel that was made before Check. " +
		"Turn off the controller's servers for metrics, probes and webhooks, " +
		"and give it fakes for other services and for its pods. " +
		"If it uses wait.NeverStop, set that variable to ctx.Done() in Scenario.Controller."
}

// try plays one plan, and judges its steps in order. It stops at the first
// alarm that is not accepted, because that defect disturbs the later steps. It
// skips the test if the run never gets to the fault.
func (c *checker) try(t *testing.T, p plan) {
	t.Helper()
	run := c.play(t, trialOptions{
		plan:       p,
		lastStep:   len(c.scenario.Steps),
		maxChanges: changeLimit(c.baseline),
	})
	if !run.hasFault {
		c.unreached++
		t.Skip("the controller has not sent this request in this run")
	}

	c.report.Plans++
	if run.failure != nil {
		c.noteOnce(t, run, "a step has failed, so the later ones were not tested",
			run.failure.Error(), selfComparison(run).HideSecrets(run.failure.Error()))
	}
	if slices.ContainsFunc(problemsOf(run), c.failsTest) {
		return
	}

	c.checkForeignChange(t, run)
	comparison := c.compare(t, run, c.baseline)
	for step := range run.step + 1 {
		suspicion := c.judgeStep(t, run, comparison, step)
		// A confirmation takes several runs, so only new symptoms get one.
		if c.hasNewSymptom(suspicion) {
			suspicion = c.confirm(t, suspicion)
		}
		c.raise(t, suspicion)
		if c.failsTest(suspicion) {
			return
		}
	}
}

// compare returns the comparison of a run with a baseline, under the rules that
// apply to the run's fault.
func (c *checker) compare(
	t *testing.T, run *trial, baseline *history.Baseline,
) history.Comparison {
	rules := history.Rules{
		Ignores:      c.ignores,
		SkipsStep:    run.plan.skipsStep(),
		IsForeground: run.plan.fault == foreground,
	}
	if run.plan.hidesStates() {
		rules.LateStart = func(step int) *history.Run { return c.playLateStart(t, step) }
	}
	return baseline.Compare(&run.history, rules)
}

// judgeStep returns the differences after a step that have no excuse, and adds
// the others to the notes of the report.
func (c *checker) judgeStep(
	t *testing.T, run *trial, comparison history.Comparison, step int,
) finding {
	t.Helper()
	if run.isRunaway && step >= run.step {
		return runawayOf(run, comparison)
	}

	f := finding{trial: run, step: step, comparison: comparison, isDifference: true}

	// A step has no checkpoint if it failed, or if the fault skipped it.
	if _, isCompared := run.history.Checkpoints[step]; !isCompared {
		return f
	}

	for _, d := range comparison.At(step) {
		if d.Excuse != "" {
			c.noteOnce(t, run, d.Excuse, d.Name(), fmt.Sprintf("after step %d, %v", step, d))
		} else {
			f.symptoms = append(f.symptoms, symptomOf(d))
		}
	}
	return f
}

// confirm tests whether a suspicion holds, and returns the finding to report in
// its place. The symptoms that do not recur become notes.
func (c *checker) confirm(t *testing.T, suspicion finding) finding {
	t.Helper()
	confirmed, hasRecurred := c.replay(t, suspicion)

	excuse := fmt.Sprintf("it has lasted for %v, but not for %v more: "+
		"it is repaired late, or is a race", c.scenario.Settle, patience)
	if hasRecurred {
		excuse = "it does not come in each run, so the controller may have a race"
	}

	for _, s := range c.withoutKnown(suspicion).symptoms {
		if !confirmed.hasSymptom(s.name) {
			text := fmt.Sprintf("after step %d, %s", suspicion.step, s.text)
			c.noteOnce(t, suspicion.trial, excuse, s.name, text)
		}
	}
	return confirmed
}

// replay plays the plan of a suspicion several more times, up to its step, and
// gives the controller extra time to repair the difference. If every run has a
// new symptom, replay returns the finding of the first. Otherwise it stops at
// the run that went better, and returns the finding of that one. hasRecurred
// reports whether at least one run had a new symptom.
//
// The runs need not have the same symptoms, because the order of a map may
// decide which object the fault affects.
func (c *checker) replay(t *testing.T, suspicion finding) (_ finding, hasRecurred bool) {
	t.Helper()
	p := suspicion.trial.plan
	step := suspicion.step
	if p.skipsStep() {
		// A skipped step has no checkpoint to compare.
		step = max(step, p.step+1)
	}

	baseline := c.patientBaseline(t, step)
	options := trialOptions{
		plan:       p,
		lastStep:   step,
		patience:   patience,
		maxChanges: changeLimit(baseline),
		// To cause a conflict, the suspicious run added an annotation. It may
		// differ only because the controller copied that annotation to other
		// objects, so the confirming runs add none.
		conflictsByVersion: true,
	}

	var first finding
	for n := range confirmationsOf(suspicion) {
		run := c.play(t, options)
		again := c.judgeStep(t, run, c.compare(t, run, baseline), step)
		if n == 0 {
			first = again
		}

		// A run that shows only accepted symptoms does not confirm one that would
		// fail the test, even if its own symptoms are new.
		isMilder := c.isAccepted(again) && !c.isAccepted(first)
		if !c.hasNewSymptom(again) || isMilder {
			return again, n > 0
		}
	}
	return first, true
}

// confirmationsOf returns the number of runs in which a suspicion must recur.
// The suspicion must have a symptom.
func confirmationsOf(suspicion finding) int {
	// The name of a difference begins with its verdict: see history.Difference.Name.
	if strings.HasPrefix(suspicion.symptoms[0].name, history.Differs.String()+" ") {
		return confirmationsOfValue
	}
	return confirmations
}

// changeLimit returns the number of changes beyond which a run is taken to be in
// a loop. Playing such a run to its end would take minutes of CPU time.
func changeLimit(baseline *history.Baseline) int {
	// Recovery from a fault takes extra changes, so the limit is generous.
	const allowance, factor = 300, 5
	return allowance + factor*baseline.Changes()
}
