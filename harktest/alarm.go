package harktest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// cause is what Check knows about an alarm.
type cause struct {
	// findings are those that were confirmed. There is one at least, and the first one names the alarm.
	findings []*finding
	plans    int      // that have shown it
	names    []string // of the findings of all these plans, beginning with that of the alarm
}

// causeOf returns the earlier alarm that a finding belongs to, or nil.
func (c *checker) causeOf(f *finding) *cause {
	for _, known := range c.causes {
		if slices.Contains(known.names, f.name) || slices.ContainsFunc(known.findings, f.hasCauseOf) {
			return known
		}
	}
	return nil
}

// joinHabit adds a confirmed finding to an earlier alarm about the same habit, and returns that alarm or nil.
// The code of the two may differ, so a known bug in Scenario.Accept does not cover the other one.
func (c *checker) joinHabit(f *finding) *cause {
	for _, known := range c.causes {
		if first := known.findings[0]; f.hasHabitOf(first) && c.accepts(f.name) == c.accepts(first.name) {
			known.findings = append(known.findings, f)
			return known
		}
	}
	return nil
}

// raise reports an alarm, unless an earlier plan has done so.
func (c *checker) raise(t *testing.T, p plan, f *finding) {
	t.Helper()
	known := c.causeOf(f)
	if known == nil {
		known = c.joinHabit(f)
	}
	if known != nil {
		known.plans++
		if !slices.Contains(known.names, f.name) {
			known.names = append(known.names, f.name)
		}
		if f.name == known.names[0] {
			t.Logf("the same alarm as before: %s", f.name)
		} else {
			t.Logf("%s; probably of the same cause as the alarm: %s", f.name, known.names[0])
		}
		return
	}
	c.causes = append(c.causes, &cause{findings: []*finding{f}, plans: 1, names: []string{f.name}})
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
		lines = append(lines, fmt.Sprintf("  %s (plans: %d)", known.names[0], known.plans))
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
	note(c.healed, "%d differences had lasted for %v, but were not there in a longer run: they were repaired later, or came by chance", c.scenario.Settle)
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
