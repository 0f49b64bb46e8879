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

// verdicts collects what one call of Check finds: alarms, which fail the test
// unless the scenario accepts them, and notes, which are only logged.
//
// Check tries each fault, which a plan describes, in a subtest of its own. One
// defect usually shows in many of these. To keep the report short, similar
// faults form a family, such as "after a crash", and each symptom is reported
// once per family. The full name of a symptom is its name followed by that
// family, as in "missing secrets/default/tls after a crash".
type verdicts struct {
	report Report

	// ignores reports whether Scenario.Ignore lists an object or a field.
	ignores func(subject string) bool
	// accepts reports whether Scenario.Accept lists the full name of a symptom.
	accepts func(fullName string) bool

	// isNoted holds the differences that noteOnce has reported.
	isNoted map[noteID]bool
	// lastHeading is the text with which the last of report.Notes was created.
	// noteOnce adds further differences of the same plan below it.
	lastHeading string
	// shownBy maps the full name of each reported symptom to the subtests that
	// showed it. It keeps the first one for each type of fault, because different
	// types may reveal different causes.
	shownBy map[string]map[faultType]string
	// unreached counts the plans whose fault was never injected, usually because
	// the controller did not send the request that was to fail.
	unreached int
}

// noteID identifies a note, so that it is not repeated.
type noteID struct{ name, family, excuse string }

func newVerdicts(s *Scenario) *verdicts {
	// An ignored object or field includes all fields below it.
	const endOrSubfield = `($|[.\[ ])`
	return &verdicts{
		ignores: matcher(s.Ignore, endOrSubfield),
		accepts: matcher(s.Accept, "$"),
		isNoted: map[noteID]bool{},
		shownBy: map[string]map[faultType]string{},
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

// hasNewSymptom reports whether f has a symptom that is not reported yet.
func (v *verdicts) hasNewSymptom(f finding) bool { return len(v.withoutKnown(f).symptoms) > 0 }

// isAccepted reports whether Scenario.Accept covers all symptoms of f. That is
// also true if f has none.
func (v *verdicts) isAccepted(f finding) bool { return !v.failsTest(f) }

// failsTest reports whether f has a symptom that Scenario.Accept does not cover.
func (v *verdicts) failsTest(f finding) bool {
	return slices.ContainsFunc(f.symptoms, func(s symptom) bool { return !v.accepts(f.fullName(s)) })
}

// raise records that the current subtest showed a finding, and reports the
// finding as an alarm if it has a new symptom. It fails t if one of the new
// symptoms is not accepted.
func (v *verdicts) raise(t *testing.T, f finding) {
	t.Helper()
	if len(f.symptoms) == 0 {
		return
	}

	subtest := path.Base(t.Name())
	unreported := v.withoutKnown(f)
	v.markKnown(f, subtest)
	if len(unreported.symptoms) == 0 {
		t.Logf("the same alarm as before: %s", f.fullName(f.symptoms[0]))
		return
	}

	alarm := Alarm{
		Name:     f.symptoms[0].name,
		Symptoms: unreported.fullNames(),
		Text:     f.describe(t.Name()),
	}
	if f.trial.plan.fault != noFault {
		alarm.Plan = subtest
	}
	v.addAlarm(alarm)

	if v.isAccepted(unreported) {
		t.Logf("accepted: %s", alarm.Text)
	} else {
		t.Error(alarm.Text)
	}
}

// markKnown records that a subtest showed the symptoms of f.
func (v *verdicts) markKnown(f finding, subtest string) {
	fault := f.trial.plan.fault
	for _, name := range f.fullNames() {
		if v.shownBy[name] == nil {
			v.shownBy[name] = map[faultType]string{}
		}
		v.shownBy[name][fault] = cmp.Or(v.shownBy[name][fault], subtest)
	}
}

// addAlarm adds an alarm to the report. If there is one of the same name
// already, it only adds the symptoms to that one.
func (v *verdicts) addAlarm(alarm Alarm) {
	for i, known := range v.report.Alarms {
		if known.Name == alarm.Name {
			v.report.Alarms[i].Symptoms = append(known.Symptoms, alarm.Symptoms...)
			return
		}
	}
	v.report.Alarms = append(v.report.Alarms, alarm)
}

// note adds a note to the report.
func (v *verdicts) note(format string, args ...any) {
	v.lastHeading = fmt.Sprintf(format, args...)
	v.report.Notes = append(v.report.Notes, v.lastHeading)
}

// noteOnce adds a note about a difference, unless the same family of faults
// showed it before. name identifies the difference, text describes it, and
// excuse says why it is no alarm.
func (v *verdicts) noteOnce(t *testing.T, r *trial, excuse, name, text string) {
	id := noteID{name: name, family: r.family(), excuse: excuse}
	if excuse == history.ByChance {
		// The difference needs no fault, so every family would show it.
		id.family = ""
	}
	if v.isNoted[id] {
		return
	}
	v.isNoted[id] = true

	// The differences of one plan share a note, whose heading describes the
	// fault.
	heading := fmt.Sprintf("%s: %s", path.Base(t.Name()), r.describeFault())
	if heading != v.lastHeading {
		v.note("%s", heading)
	}
	v.report.Notes[len(v.report.Notes)-1] += fmt.Sprintf("\n    %s (no alarm: %s)", text, excuse)
}

// summarize logs the report of a check. It fails t if no fault was injected,
// because the check has then tested nothing.
func (c *checker) summarize(t *testing.T) {
	t.Helper()
	c.noteCaveats()
	t.Log(c.summary())

	if c.report.Plans == 0 {
		t.Error("harktest: no fault was injected: does the pattern of -run name a plan?")
	}
}

// noteCaveats adds the notes that concern the check as a whole.
func (c *checker) noteCaveats() {
	if c.unreached > 0 {
		c.note("%d plans were skipped, because the controller did not send their requests again",
			c.unreached)
	}
	if c.skipsLatency {
		c.note("requests took no time, " +
			"because the controller holds a lock during them; so runs may vary")
	}
	for _, pattern := range c.scenario.Accept {
		matches := matcher([]string{pattern}, "$")
		if !slices.ContainsFunc(slices.Collect(maps.Keys(c.shownBy)), matches) {
			c.note("%q of Scenario.Accept matches no symptom with its family of faults", pattern)
		}
	}
}

// summary formats the report for the log of the test.
func (v *verdicts) summary() string {
	report := &v.report
	lines := []string{"Without a fault, the controller has done this:"}
	for _, line := range report.Evidence {
		lines = append(lines, "    "+line)
	}
	for _, note := range report.Notes {
		lines = append(lines, "note: "+note)
	}
	lines = append(lines, fmt.Sprintf("%d faults were injected; alarms: %d; notes: %d",
		report.Plans, len(report.Alarms), len(report.Notes)))

	// Alarms with similar names may have one cause, so they are shown together.
	byName := func(a, b Alarm) int { return cmp.Compare(a.Name, b.Name) }
	for _, alarm := range slices.SortedFunc(slices.Values(report.Alarms), byName) {
		lines = append(lines, "    "+strings.Join(alarm.Symptoms, "\n        "),
			"        see "+strings.Join(v.subtestsOf(alarm), ", "))
	}
	return strings.Join(lines, "\n")
}

// subtestsOf returns the sorted names of the subtests that showed an alarm.
func (v *verdicts) subtestsOf(alarm Alarm) []string {
	var subtests []string
	for _, name := range alarm.Symptoms {
		subtests = slices.AppendSeq(subtests, maps.Values(v.shownBy[name]))
	}
	slices.Sort(subtests)
	return slices.Compact(subtests)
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
