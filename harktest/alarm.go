package harktest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// cause is what Check knows about an alarm.
type cause struct {
	*finding          // the first one
	plans    int      // that have shown it
	names    []string // of all its findings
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
