package harktest

import (
	"cmp"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest/internal/bubble"
	"github.com/gocampus/hark/harktest/internal/history"
)

// Report is the result of Check.
type Report struct {
	// Plans is the number of faults that were tried. Each fault has a subtest, which plays the scenario again.
	Plans int
	// Alarms are the defects that were found, one for each cause, including those of Scenario.Accept.
	Alarms []Alarm
	// Writes is the number of the controller's writes in a run without a fault. NoOps is the number of those that succeeded
	// but changed nothing.
	Writes, NoOps int
}

// Alarm is a defect that Check has found.
type Alarm struct {
	// Name is the text for Scenario.Accept, such as "missing secrets/default/tls".
	Name string
	// Plan is the name of the first subtest that has shown it. It is "" if the defect needs no fault.
	Plan string
	// Text is the report for a person.
	Text string
}

// Check tests a controller under crashes, failed writes and stale caches. It needs no assertions, and works for controllers on
// Hark, controller-runtime and client-go. See docs/check.md.
//
// It first plays the scenario without a fault, on a Server with a simulated cluster and in virtual time. Then it plays it again for
// each of these faults, as a subtest:
//
//   - A write is refused, gets a conflict, or loses its response.
//   - The process crashes before or after a write.
//   - The user's next step comes just before a write.
//   - The watch of a kind is late, or is broken during a step.
//   - The process is down during one step, or during two.
//   - An owner is deleted in the foreground.
//
// The subtest fails if the objects differ from those without a fault and still do so 15 minutes later, if the controller
// has created or deleted more objects or has failed to replace one, if it never stops writing, if it panics, or if
// Scenario.Invariant fails. The comparison ignores generated names, times, versions and the order of lists, also of
// a flat list in a string. It treats a condition that has gone from True to False as absent.
// Each alarm is confirmed by four more runs, and is reported once.
//
// Some differences are allowed. If a fault makes the controller miss an intermediate state, its records of that state may
// differ, such as an old revision or a counter of upgrades; a run in which the controller starts late shows what those are.
// An extra object that cannot be avoided, such as the helper of a cleanup that is retried, may exist for a while. And if the
// controller creates objects on a schedule, like that of CronJobs, faults that shorten a step do not compare the kinds that it
// changes on that schedule.
//
// The test also fails if runs without a fault differ from each other, if the controller cannot run in virtual time, and if no fault
// could be injected. A panic that neither the controller's library nor utilruntime.HandleCrash recovers from ends the test program.
//
// Do not call Check in a testing/synctest bubble. Calls of Check run one at a time, because they take over the handlers of
// k8s.io/apimachinery/pkg/util/runtime.
func Check(t *testing.T, s Scenario) Report {
	t.Helper()
	if err := s.validate(); err != nil {
		t.Fatalf("harktest: %v", err)
	}
	s.Settle = cmp.Or(s.Settle, time.Minute)
	s.JobDuration = cmp.Or(s.JobDuration, defaultJobDuration)
	prepareResolver()
	defer takeOverHandlers()()
	defer collectLessOften()()
	c := &checker{
		scenario: &s, ignores: matcher(s.Ignore, `($|[.\[ ])`), accepts: matcher(s.Accept, "$"),
		patient: map[int]*history.Baseline{}, lateStarts: map[int]*history.Run{}, scheduled: map[int][]string{},
	}
	reference := c.playWithoutFaults(t)
	if reference == nil {
		return c.report
	}
	c.mayBeBrief = c.ignoresTime(t, reference)
	for _, p := range plansOf(&s, reference, c.baseline) {
		t.Run(p.name(), func(t *testing.T) {
			t.Helper()
			c.try(t, p)
		})
		if c.isStalled {
			t.FailNow()
		}
	}
	c.summarize(t)
	return c.report
}

// checker is one call of Check.
type checker struct {
	scenario         *Scenario
	ignores, accepts func(string) bool
	report           Report

	baseline *history.Baseline
	// patient has the baselines that end with a step, and then wait for patience.
	patient map[int]*history.Baseline
	// lateStarts has the runs for history.Rules.LateStarts, for the steps that have needed one.
	lateStarts map[int]*history.Run
	// scheduled has the result of findScheduled for the steps that have needed it.
	scheduled map[int][]string
	// isHasty is set once a run has stalled on a lock, and isStalled once one has stalled for good.
	isHasty, isStalled bool
	// mayBeBrief is set if the controller does the same in a brief run as in a full one.
	mayBeBrief bool

	causes []*cause // one for each of report.Alarms
	// These count the plans whose differences have gone after some time, or in a repeated run.
	healed, unconfirmed int
}

const (
	// patience is the time that a controller gets to repair a difference. It covers the usual periods of RequeueAfter.
	patience = 15 * time.Minute
	// references is the number of runs without a fault. Three tell a random value from one that is sometimes wrong.
	references = 3
	// confirmations is the number of runs that must show an alarm again, and of those without a fault that must not show it. A choice by
	// the order of a Go map comes out the rare way in one of eight runs, and a check has a hundred.
	confirmations = 4
	// restlessRate is the time between two changes at which a controller counts as restless without a fault.
	restlessRate = 3 * time.Second
)

// matcher returns a function that reports whether a text begins with one of the patterns, followed by an expression.
func matcher(patterns []string, end string) func(string) bool {
	if len(patterns) == 0 {
		return func(string) bool { return false }
	}
	var expressions []string
	for _, pattern := range patterns {
		expressions = append(expressions, strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*"))
	}
	return regexp.MustCompile("^(" + strings.Join(expressions, "|") + ")" + end).MatchString
}

// play plays the scenario once. It ends the test if the clock stops.
func (c *checker) play(t *testing.T, o trialOptions) *trial {
	t.Helper()
	o.isHasty = c.isHasty
	r := &trial{trialOptions: o, scenario: c.scenario}
	running.Store(r)
	stall := bubble.Run(t, r.play)
	switch {
	case stall == nil:
		return r
	case stall.IsMutex() && !c.isHasty:
		c.isHasty = true
		return c.play(t, o)
	}
	advice := "It waits for something outside of the test, such as a socket or a channel that was made before Check. " +
		"Turn off the controller's servers for metrics, probes and webhooks, and give it fakes for other services and for its pods. " +
		"If it uses wait.NeverStop, set that variable to ctx.Done() in Scenario.Controller."
	switch {
	case stall.IsBusy():
		advice = "It keeps computing without a pause or a request, as in an endless loop."
	case stall.IsMutex():
		advice = "It waits for a lock whose holder sleeps or has ended. A lock in a package variable also outlives a crash."
	}
	c.isStalled = true
	t.Fatalf("harktest: the controller cannot run in virtual time. %s\n%v", advice, stall)
	return nil
}

// try plays one plan, and raises its alarm if that can be confirmed. The runs that confirm it are never brief.
func (c *checker) try(t *testing.T, p plan) {
	t.Helper()
	r := c.play(t, trialOptions{plan: p, lastStep: len(c.scenario.Steps), isBrief: c.mayBeBrief, maxChanges: changeLimit(c.baseline)})
	if !r.hasFault {
		t.Skip("the controller has not sent this write in this run")
	}
	c.report.Plans++
	if r.failure != nil {
		t.Logf("the run has ended early: %v", r.failure)
	}
	for from := 0; ; {
		suspicion := c.find(r, c.baseline, from)
		if suspicion == nil {
			return
		}
		if p.skipsStates() && suspicion.isDifference && c.playLateStart(t, suspicion.step) {
			continue
		}
		if _, isFound := c.scheduled[p.step]; p.skipsStep() && !isFound {
			c.scheduled[p.step] = c.findScheduled(t, p.step)
			continue
		}
		f := suspicion
		if c.causeOf(f) == nil {
			f = c.confirm(t, p, suspicion)
		}
		if f != nil {
			c.raise(t, p, f)
			return
		}
		if !suspicion.isDifference {
			return
		}
		from = suspicion.step + 1
	}
}

// changeLimit returns how many changes are a loop for sure. Playing that on would take minutes of CPU.
func changeLimit(without *history.Baseline) int { return 300 + 5*without.Changes() }

// confirm plays a plan again, up to the step of a suspicion and with patience. It returns what all these runs show, or nil.
func (c *checker) confirm(t *testing.T, p plan, suspicion *finding) *finding {
	t.Helper()
	o := trialOptions{lastStep: suspicion.step, patience: patience}
	if p.skipsStep() {
		o.lastStep = max(o.lastStep, p.step+1)
	}
	if c.patient[o.lastStep] == nil {
		var runs []*history.Run
		for variant := range confirmations {
			shifted := o
			shifted.variant = variant
			runs = append(runs, &c.playReference(t, shifted).history)
		}
		c.patient[o.lastStep] = c.baseline.With(runs...)
	}
	o.plan = p
	o.maxChanges = changeLimit(c.patient[o.lastStep])
	first := c.find(c.play(t, o), c.patient[o.lastStep], o.lastStep)
	if first == nil {
		c.healed++
		t.Logf("repaired later, or by chance: %s", suspicion.name)
		return nil
	}
	if c.causeOf(first) != nil {
		return first
	}
	for range confirmations - 1 {
		if again := c.find(c.play(t, o), c.patient[o.lastStep], o.lastStep); again == nil || !again.repeats(first) {
			c.unconfirmed++
			t.Logf("not confirmed by a further run: %s", first.name)
			return nil
		}
	}
	return first
}

// find returns the first defect of a run, or nil. It compares the checkpoints from a step on.
func (c *checker) find(r *trial, baseline *history.Baseline, from int) *finding {
	rules := history.Rules{Ignores: c.ignores, SkipsStates: r.plan.skipsStates(), CountsOrphans: r.plan.fault == foreground}
	// A controller cannot tell whether such a create has succeeded, so it may create a second object and delete it later.
	rules.AllowsBriefSurplus = r.plan.fault == lostResponse && r.plan.delaysWatch()
	if r.plan.skipsStates() {
		rules.LateStarts = c.lateStarts
	}
	if r.plan.skipsStep() {
		rules.SkipsStep = true
		rules.IgnoredResources = c.scheduled[r.plan.step]
	}
	comparison := baseline.Compare(&r.history, rules)
	f := findWithoutComparing(r, func(*trial) history.Comparison { return comparison })
	for step := from; f == nil && step <= r.lastStep; step++ {
		if _, isCompared := r.history.Checkpoints[step]; !isCompared {
			continue
		}
		if differences := comparison.At(step); len(differences) > 0 {
			f = newFinding(step, differences, comparison)
		}
	}
	if f == nil || !r.hasFault {
		return nil
	}
	f.faultAt = r.faultAt
	f.plan = r.plan
	f.dropsWrite = f.isDifference && r.plan.failsWrite() && !r.hasChangedTarget
	if r.plan.fault == foreground { // it has a cause of its own
		f.name += " in the foreground"
		f.symptoms = nil
	}
	return f
}
