package harktest

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gocampus/hark/harktest/internal/history"
)

// verdicts collects what one call of Check has found.
type verdicts struct {
	report Report

	// ignores and accepts match the patterns of Scenario.Ignore and Scenario.Accept.
	ignores, accepts func(string) bool

	// isNoted has the name, family and excuse of each call of noteOnce.
	isNoted map[[3]string]bool
	// lastNote is the heading of the last of report.Notes. noteOnce adds further
	// differences of the same plan below it.
	lastNote string
	// shownBy has the symptoms of all alarms, by finding.fullName. For each it has
	// the first plan of each type of fault, because these may have different
	// causes.
	shownBy map[string]map[faultType]string
	// unreached counts the plans whose request was not sent.
	unreached int

	// skipsLatency is set once a run has stalled on a lock. All later runs then
	// leave out most of the latency of requests: see trial.pause.
	skipsLatency bool
	// hasStalled is set when a plan is given up, until tryAll has seen that.
	hasStalled bool

	documents *documentCache
}

func newVerdicts(s *Scenario) *verdicts {
	return &verdicts{
		ignores:   matcher(s.Ignore, `($|[.\[ ])`),
		accepts:   matcher(s.Accept, "$"),
		isNoted:   map[[3]string]bool{},
		shownBy:   map[string]map[faultType]string{},
		documents: new(documentCache),
	}
}

// withoutKnown returns f without the symptoms that have already been reported
// under the same family of faults.
func (v *verdicts) withoutKnown(f finding) finding {
	f.symptoms = slices.DeleteFunc(slices.Clone(f.symptoms), func(s symptom) bool {
		return v.shownBy[f.fullName(s)] != nil
	})
	return f
}

func (v *verdicts) isAccepted(f finding) bool { return !v.hasFailed(f) }

// hasFailed reports whether a finding has a symptom that is not accepted.
func (v *verdicts) hasFailed(f finding) bool {
	return slices.ContainsFunc(f.symptoms, func(s symptom) bool { return !v.accepts(f.fullName(s)) })
}

// raise reports a finding, unless it has no new symptom.
func (v *verdicts) raise(t *testing.T, f finding) {
	t.Helper()

	// The new symptoms must be picked first, because the loop makes all of them
	// known.
	news := v.withoutKnown(f)
	for _, name := range f.fullNames() {
		if v.shownBy[name] == nil {
			v.shownBy[name] = map[faultType]string{}
		}
		fault := f.trial.plan.fault
		v.shownBy[name][fault] = cmp.Or(v.shownBy[name][fault], path.Base(t.Name()))
	}

	if len(news.symptoms) == 0 {
		if len(f.symptoms) > 0 {
			t.Logf("the same alarm as before: %s", f.fullName(f.symptoms[0]))
		}
		return
	}

	// Findings with the same first symptom share one alarm.
	text := f.describe(t.Name())
	at := slices.IndexFunc(v.report.Alarms, func(a Alarm) bool {
		return a.Name == f.symptoms[0].name
	})
	if at < 0 {
		at = len(v.report.Alarms)
		v.report.Alarms = append(v.report.Alarms, Alarm{Name: f.symptoms[0].name, Text: text})
		if f.trial.plan.fault != noFault {
			v.report.Alarms[at].Plan = path.Base(t.Name())
		}
	}

	v.report.Alarms[at].Symptoms = append(v.report.Alarms[at].Symptoms, news.fullNames()...)
	if v.isAccepted(news) {
		t.Logf("accepted: %s", text)
		return
	}
	t.Error(text)
}

func (v *verdicts) note(format string, args ...any) {
	v.lastNote = fmt.Sprintf(format, args...)
	v.report.Notes = append(v.report.Notes, v.lastNote)
}

// noteOnce makes a note of a difference with its fault, unless the family of
// that fault has shown it before.
func (v *verdicts) noteOnce(t *testing.T, r *trial, excuse, name, text string) {
	id := [3]string{name, r.family(), excuse}
	if excuse == history.ByChance { // each family would show it
		id[1] = ""
	}
	if v.isNoted[id] {
		return
	}

	v.isNoted[id] = true
	if head := fmt.Sprintf("%s: %s", path.Base(t.Name()), r.describeFault()); head != v.lastNote {
		v.note("%s", head)
	}
	v.report.Notes[len(v.report.Notes)-1] += fmt.Sprintf("\n    %s (no alarm: %s)", text, excuse)
}

// summarize logs the evidence, the notes and the alarms, and fails a check that
// has tested nothing.
func (c *checker) summarize(t *testing.T) {
	t.Helper()
	if c.unreached > 0 {
		c.note("%d plans were skipped, because the controller did not send their requests again",
			c.unreached)
	}
	if c.skipsLatency {
		c.note("requests took no time, because the controller holds a lock during them; so runs may vary")
	}
	for _, pattern := range c.scenario.Accept {
		matches := matcher([]string{pattern}, "$")
		if !slices.ContainsFunc(slices.Collect(maps.Keys(c.shownBy)), matches) {
			c.note("%q of Scenario.Accept matches no symptom with its family of faults", pattern)
		}
	}

	r := &c.report
	lines := []string{"Without a fault, the controller has done this:"}
	for _, line := range r.Evidence {
		lines = append(lines, "    "+line)
	}
	for _, note := range r.Notes {
		lines = append(lines, "note: "+note)
	}
	lines = append(lines, fmt.Sprintf("%d faults were injected; alarms: %d; notes: %d",
		r.Plans, len(r.Alarms), len(r.Notes)))

	// Alarms with similar names may have one cause, so they are shown together.
	byName := func(a, b Alarm) int { return cmp.Compare(a.Name, b.Name) }
	for _, alarm := range slices.SortedFunc(slices.Values(r.Alarms), byName) {
		var plans []string
		for _, name := range alarm.Symptoms {
			plans = slices.AppendSeq(plans, maps.Values(c.shownBy[name]))
		}
		slices.Sort(plans)
		lines = append(lines, "    "+strings.Join(alarm.Symptoms, "\n        "),
			"        see "+strings.Join(slices.Compact(plans), ", "))
	}
	t.Log(strings.Join(lines, "\n"))

	if r.Plans == 0 {
		t.Error("harktest: no fault was injected: does the pattern of -run name a plan?")
	}
}

// matcher returns a function that reports whether a text begins with one of the
// patterns, followed by a match of the regular expression end. In a pattern, *
// stands for any text.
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
