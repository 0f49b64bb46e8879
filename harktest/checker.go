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

// checker plays the plans for one sequence of steps.
type checker struct {
	*verdicts
	scenario *Scenario
	baseline *history.Baseline
	// patient caches the results of patientBaseline, by step.
	patient map[int]*history.Baseline
	// lateStarts has the results of lateStart, for the steps that have needed one.
	lateStarts map[int]*history.Run
}

func newChecker(s *Scenario, v *verdicts) *checker {
	return &checker{
		verdicts:   v,
		scenario:   s,
		patient:    map[int]*history.Baseline{},
		lateStarts: map[int]*history.Run{},
	}
}

const (
	// patience is the time that a controller gets to repair a difference. It
	// covers the usual periods of RequeueAfter.
	patience = 15 * time.Minute
	// references is the number of runs without a fault. It takes three to tell a
	// random value from one that is sometimes wrong.
	references = 3
	// confirmations is the number of runs that must show an alarm again, and also
	// the number of runs without a fault that must not show it. One would not do:
	// a choice that depends on the order of a Go map goes the rare way in one of
	// eight runs, and a check has about a hundred runs.
	confirmations = 4
	// confirmationsOfValue is the number of runs that must show a differing field
	// again. It is higher, because a value may depend on which of two objects is
	// reconciled first.
	confirmationsOfValue = 10
	// restlessRate is the time between two changes at which a controller counts as
	// restless without a fault.
	restlessRate = 3 * time.Second
)

// tryAll runs a subtest for each plan.
func (c *checker) tryAll(t *testing.T, prefix string, plans []plan) {
	t.Helper()
	for _, p := range plans {
		t.Run(prefix+p.name(), func(t *testing.T) {
			t.Helper()
			c.try(t, p)
		})

		// A stalled run may have left a lock behind, on which all further runs would
		// stall. In that case, a run without a fault ends the test here.
		if c.hasStalled {
			c.hasStalled = false
			c.playReference(t, trialOptions{lastStep: len(c.scenario.Steps)})
		}
	}
}

// tryEarlyDeletion tests a deletion that comes while the controller is still
// working on the creation. These two are the last of the given steps.
func (c *checker) tryEarlyDeletion(t *testing.T, steps []Step) {
	t.Helper()
	short := *c.scenario
	short.Steps = steps
	other := newChecker(&short, c.verdicts)

	// The shortened scenario needs a baseline of its own.
	var runs []*history.Run
	var reference *trial
	for variant := range references {
		reference = other.play(t, trialOptions{lastStep: len(steps), variant: variant})
		if err := cmp.Or(reference.failure, reference.exit); err != nil || reference.isRunaway {
			c.note("%q was not tried right after the creation, "+
				"because that fails or loops without a fault (error: %v)",
				steps[len(steps)-1].Name, err)
			return
		}
		runs = append(runs, &reference.history)
	}
	other.baseline = history.NewBaseline(runs...)

	isOfOtherSteps := func(p plan) bool { return !p.skipsStep() || p.step != len(steps)-1 }
	other.tryAll(t, "early-deletion-",
		slices.DeleteFunc(plansOf(&short, reference, other.baseline), isOfOtherSteps))
}

// play plays the scenario once, and raises the alarms that need no confirmation.
// It ends the test if the clock stops.
func (c *checker) play(t *testing.T, o trialOptions) *trial {
	t.Helper()
	o.skipsLatency = c.skipsLatency
	r := &trial{trialOptions: o, scenario: c.scenario, documents: c.documents}
	running.Store(r)
	stall := bubble.Run(t, r.play)

	switch {
	case stall == nil:
		for _, f := range problemsOf(r) {
			c.raise(t, f)
		}
	case stall.IsMutex() && !c.skipsLatency:
		// The controller may hold a lock during a request. That stops the clock only
		// if the request takes time, so try again without latency.
		c.skipsLatency = true
		return c.play(t, o)
	default:
		c.giveUp(t, o, stall)
	}
	return r
}

// giveUp ends a test whose clock has stopped. A plan is only skipped, unless it
// has caused an endless loop.
func (c *checker) giveUp(t *testing.T, o trialOptions, stall *bubble.StallError) {
	t.Helper()
	advice := "It waits for something outside of the test, " +
		"such as a socket or a channel that was made before Check. " +
		"Turn off the controller's servers for metrics, probes and webhooks, " +
		"and give it fakes for other services and for its pods. " +
		"If it uses wait.NeverStop, set that variable to ctx.Done() in Scenario.Controller."
	switch {
	case stall.IsBusy():
		advice = "It keeps computing without a pause or a request, as in an endless loop."
	case stall.IsMutex():
		advice = "It waits for a mutex whose holder sleeps, waits for a slow request or has ended. " +
			"Hold none during requests, and reset one in a package variable in Scenario.Controller."
	}

	c.hasStalled = true
	if o.plan.fault == noFault || stall.IsBusy() {
		t.Fatalf("harktest: the controller cannot run in virtual time. %s\n%v", advice, stall)
	}
	c.note("%s was NOT TESTED, because the controller has stalled. %s\n%v", t.Name(), advice, stall)
	t.Skip("the controller has stalled: see the notes")
}

// try plays one plan, and judges its steps in order. It stops at the first alarm
// that is not accepted, because that defect disturbs the later steps.
func (c *checker) try(t *testing.T, p plan) {
	t.Helper()
	r := c.play(t, trialOptions{
		plan:       p,
		lastStep:   len(c.scenario.Steps),
		maxChanges: changeLimit(c.baseline),
	})
	if !r.hasFault {
		c.unreached++
		t.Skip("the controller has not sent this request in this run")
	}

	c.report.Plans++
	if r.failure != nil {
		c.noteOnce(t, r, "a step has failed, so the later ones were not tested",
			r.failure.Error(), selfComparison(r).HideSecrets(r.failure.Error()))
	}
	if slices.ContainsFunc(problemsOf(r), c.hasFailed) {
		return
	}

	c.checkForeignChange(t, r)
	comparison := c.compare(t, r, c.baseline)
	for step := range r.step + 1 {
		suspicion := c.find(t, r, comparison, step)
		// A confirmation takes several runs, so only new symptoms get one.
		if len(c.withoutKnown(suspicion).symptoms) > 0 {
			suspicion = c.confirm(t, suspicion)
		}
		c.raise(t, suspicion)
		if c.hasFailed(suspicion) {
			return
		}
	}
}

// compare returns the comparison of a run with a baseline, under the rules that
// apply to the run's fault.
func (c *checker) compare(t *testing.T, r *trial, baseline *history.Baseline) history.Comparison {
	rules := history.Rules{
		Ignores:      c.ignores,
		SkipsStep:    r.plan.skipsStep(),
		IsForeground: r.plan.fault == foreground,
	}
	if r.plan.skipsStates() {
		rules.LateStart = func(step int) *history.Run { return c.lateStart(t, step) }
	}
	return baseline.Compare(&r.history, rules)
}

// find returns the differences after a step that have no excuse. It makes notes
// of the others.
func (c *checker) find(t *testing.T, r *trial, comparison history.Comparison, step int) finding {
	t.Helper()
	if r.isRunaway && step >= r.step {
		return runawayOf(r, comparison)
	}

	f := finding{trial: r, step: step, comparison: comparison, isDifference: true}
	if _, isCompared := r.history.Checkpoints[step]; !isCompared {
		return f
	}

	for _, d := range comparison.At(step) {
		if d.Excuse != "" {
			c.noteOnce(t, r, d.Excuse, d.Name(), fmt.Sprintf("after step %d, %v", step, d))
		} else {
			f.symptoms = append(f.symptoms, symptom{d.Name(), d.String()})
		}
	}
	return f
}

// confirm plays a plan again several times, up to the step of a suspicion, and
// gives the controller extra time to repair it. If each of these runs has a new
// symptom, it returns the finding of the first. Otherwise it returns that of the
// run that went better. The symptoms may vary, because the order of a map may
// decide which object is hit.
func (c *checker) confirm(t *testing.T, suspicion finding) finding {
	t.Helper()
	p := suspicion.trial.plan
	step := suspicion.step
	if p.skipsStep() {
		// A skipped step has no checkpoint to compare.
		step = max(step, p.step+1)
	}

	baseline := c.patientBaseline(t, step)
	o := trialOptions{
		plan:               p,
		lastStep:           step,
		patience:           patience,
		maxChanges:         changeLimit(baseline),
		conflictsByVersion: true,
	}
	var confirmed finding
	excuse := fmt.Sprintf("it has lasted for %v, but not for %v more: it is repaired late, or is a race",
		c.scenario.Settle, patience)
	runs := confirmations
	if strings.HasPrefix(suspicion.symptoms[0].name, "differs ") {
		runs = confirmationsOfValue
	}

	for n := range runs {
		r := c.play(t, o)
		again := c.find(t, r, c.compare(t, r, baseline), step)
		if n == 0 {
			confirmed = again
		}

		hasNewSymptom := len(c.withoutKnown(again).symptoms) > 0
		isAsBad := hasNewSymptom && (!c.isAccepted(again) || c.isAccepted(confirmed))
		if !isAsBad {
			confirmed = again
			break
		}
		excuse = "it does not come in each run, so the controller may have a race"
	}

	// The symptoms that were not confirmed become notes.
	for _, s := range c.withoutKnown(suspicion).symptoms {
		isSame := func(other symptom) bool { return other.name == s.name }
		if !slices.ContainsFunc(confirmed.symptoms, isSame) {
			c.noteOnce(t, suspicion.trial, excuse, s.name,
				fmt.Sprintf("after step %d, %s", suspicion.step, s.text))
		}
	}
	return confirmed
}

// changeLimit returns the number of changes beyond which a run is certainly in a
// loop. Playing such a run to its end would take minutes of CPU time.
func changeLimit(without *history.Baseline) int { return 300 + 5*without.Changes() }
