package harktest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/gocampus/hark/harktest/internal/bubble"
	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/harktest/internal/service"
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
// Scenario.Invariant fails. The comparison ignores generated names, times, versions and the order of lists, and treats a
// condition that has gone from True to False as absent. Each alarm is confirmed by four more runs, and is reported once.
//
// Two differences are allowed. If a fault makes the controller miss an intermediate state, an object may be missing that
// is also missing when the controller starts only after that step, such as an old revision. And if the controller
// creates objects on a schedule, like that of CronJobs, faults that shorten a step do not compare the kinds that it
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

// cause is what Check knows about an alarm.
type cause struct {
	*finding          // the first one
	plans    int      // that have shown it
	names    []string // of all its findings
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

// playReference plays the scenario without a fault. It ends the test if that fails.
func (c *checker) playReference(t *testing.T, o trialOptions) *trial {
	t.Helper()
	r := c.play(t, o)
	switch {
	case r.failure != nil:
		t.Fatalf("harktest: without any fault: %v\nThe last changes:\n    %s", r.failure, strings.Join(alone(r).LastChanges(), "\n    "))
	case r.exit != nil && strings.Contains(r.exit.Error(), "name") && strings.Contains(r.exit.Error(), "already exists"):
		t.Fatalf("harktest: the controller cannot start twice: %v\nSet Controller.SkipNameValidation in the manager's options.", r.exit)
	case r.exit != nil:
		t.Fatalf("harktest: without any fault, the controller has returned an error: %v", r.exit)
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
		return restless(step, alone(longer), longer.history.LateChanges(step))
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
	if r.plan.skipsStates() {
		rules.LateStarts = c.lateStarts
	}
	if r.plan.skipsStep() {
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
	if r.plan.fault == foreground { // it has a cause of its own
		f.name += " in the foreground"
		f.symptoms = nil
	}
	return f
}

// causeOf returns the earlier alarm that a finding belongs to, or nil.
func (c *checker) causeOf(f *finding) *cause {
	for _, known := range c.causes {
		if slices.Contains(known.names, f.name) || f.hasCauseOf(known.finding) {
			return known
		}
	}
	return nil
}

// raise reports an alarm, unless an earlier plan has done so.
func (c *checker) raise(t *testing.T, p plan, f *finding) {
	t.Helper()
	if known := c.causeOf(f); known != nil {
		known.plans++
		if !slices.Contains(known.names, f.name) {
			known.names = append(known.names, f.name)
		}
		t.Logf("the same alarm as before: %s", known.name)
		return
	}
	c.causes = append(c.causes, &cause{finding: f, plans: 1, names: []string{f.name}})
	alarm := Alarm{Name: f.name, Text: f.describe(c.scenario, p, t.Name())}
	if p.fault != noFault {
		alarm.Plan = p.name()
	}
	c.report.Alarms = append(c.report.Alarms, alarm)
	if c.accepts(f.name) {
		t.Logf("accepted: %s", alarm.Text)
		return
	}
	t.Error(alarm.Text)
}

// summarize logs the counts, and fails a check that has tested nothing.
func (c *checker) summarize(t *testing.T) {
	t.Helper()
	r := &c.report
	lines := []string{fmt.Sprintf("%d faults were injected; alarms: %d", r.Plans, len(r.Alarms))}
	for _, known := range c.causes {
		lines = append(lines, fmt.Sprintf("  %s (plans: %d)", known.name, known.plans))
		for _, name := range known.names[1:] {
			lines = append(lines, "    probably of the same cause: "+name)
		}
	}
	note := func(count int, format string, args ...any) {
		if count > 0 {
			lines = append(lines, "note: "+fmt.Sprintf(format, append([]any{count}, args...)...))
		}
	}
	note(r.NoOps, "%d of %d writes change nothing", r.Writes)
	note(c.healed, "%d differences have lasted for over %v, and were repaired later", c.scenario.Settle)
	note(c.unconfirmed, "%d differences did not come again, so the controller may have a race")
	if c.isHasty {
		lines = append(lines, "note: requests took no time, because the controller holds a lock during them; so runs may vary")
	}
	t.Log(strings.Join(lines, "\n"))
	switch {
	case r.Plans == 0:
		t.Error("harktest: no fault was injected: does the pattern of -run name a plan?")
	case r.Writes == r.NoOps && c.scenario.Outside == nil:
		t.Error("harktest: the controller has changed nothing, so no write got a fault: does it use the config that it gets, and watch the objects of the steps? " +
			"If it follows a schedule, see Scenario.Steps for the clock.")
	}
}

// prepareResolver makes package net create its channels outside of a bubble. It does so at the first lookup of a host. If that is
// in one run, a lookup in the next run ends the test program.
var prepareResolver = sync.OnceFunc(func() {
	_, _ = net.DefaultResolver.LookupHost(context.Background(), "localhost") // only the side effect matters
})

var (
	// checking is held during a call of Check.
	checking sync.Mutex
	// running is the run that gets the panics of utilruntime, or nil outside of Check.
	running atomic.Pointer[trial]
)

// takeOverHandlers directs the panics that client-go and controller-runtime recover from to the running trial, until restore is called.
func takeOverHandlers() (restore func()) {
	checking.Lock()
	installHandlers()
	reallyCrash := utilruntime.ReallyCrash
	utilruntime.ReallyCrash = false
	return func() {
		utilruntime.ReallyCrash = reallyCrash
		running.Store(nil)
		checking.Unlock()
	}
}

// installHandlers wraps the handlers once, because goroutines of other tests may read the variables. One of the handlers of errors
// compares the time with that of the program's start, and so would sleep for years in a bubble.
var installHandlers = sync.OnceFunc(func() {
	onError, onPanic := utilruntime.ErrorHandlers, utilruntime.PanicHandlers
	utilruntime.ErrorHandlers = []utilruntime.ErrorHandler{func(ctx context.Context, err error, message string, keysAndValues ...any) {
		if running.Load() != nil {
			return
		}
		for _, handle := range onError {
			handle(ctx, err, message, keysAndValues...)
		}
	}}
	utilruntime.PanicHandlers = []func(context.Context, any){func(ctx context.Context, value any) {
		if r := running.Load(); r != nil {
			r.notePanic(value, string(debug.Stack()))
			return
		}
		for _, handle := range onPanic {
			handle(ctx, value)
		}
	}}
})

// collectLessOften lets the heap grow fivefold between collections until restore is called, unless GOGC is set. Runs make much garbage
// and keep little, so the default costs a sixth of the CPU.
func collectLessOften() (restore func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	previous := debug.SetGCPercent(400)
	return func() { debug.SetGCPercent(previous) }
}
