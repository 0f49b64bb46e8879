package harktest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// A finding is what Check found wrong at one step of one run (a trial), with
// all that is needed to describe it to the user. verdicts.raise turns it into
// an Alarm. A finding without symptoms means that all is well, and its other
// fields may then be unset.
type finding struct {
	trial    *trial
	step     int
	symptoms []symptom // the most telling one first
	// comparison compares the run with those without a fault, or with itself if
	// the symptoms need no baseline. It puts the run's changes into words.
	comparison history.Comparison
	// isDifference is set if the symptoms are differences from the runs without a
	// fault at the end of the step, rather than, say, a panic during it.
	isDifference bool
}

// A symptom is one thing that is wrong.
type symptom struct {
	name string // the same in every run, such as "missing secrets/default/tls"
	text string // the details
}

func symptomOf(d history.Difference) symptom { return symptom{name: d.Name(), text: d.String()} }

func (f finding) hasSymptom(name string) bool {
	return slices.ContainsFunc(f.symptoms, func(s symptom) bool { return s.name == name })
}

// fullName returns the name of a symptom as Scenario.Accept lists it, such as
// "missing secrets/default/tls after a crash".
func (f finding) fullName(s symptom) string { return s.name + " " + f.trial.family() }

// fullNames returns the full names of all symptoms, without duplicates.
func (f finding) fullNames() (names []string) {
	for _, s := range f.symptoms {
		if name := f.fullName(s); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// problemsOf returns a finding for each panic and each violation of the
// invariant that a run has recorded.
func problemsOf(r *trial) (found []finding) {
	for _, p := range r.problems {
		comparison := selfComparison(r)
		s := symptom{
			name: comparison.Canonical(comparison.HideSecrets(p.name)),
			text: comparison.HideSecrets(p.text),
		}
		found = append(found, finding{
			trial:      r,
			step:       p.step,
			symptoms:   []symptom{s},
			comparison: comparison,
		})
	}
	return found
}

// runawayOf returns the finding for a runaway: a run that was stopped early,
// because the controller was in a hot loop. See trial.simulateLatency.
func runawayOf(r *trial, comparison history.Comparison) finding {
	s := loopSymptom(r, comparison)
	s.text += fmt.Sprintf("\nCheck has stopped the run there as an endless loop, after %d requests",
		len(r.requests))
	return finding{trial: r, step: r.step, symptoms: []symptom{s}, comparison: comparison}
}

// loopSymptom describes what a hot loop does, judging by its last second.
func loopSymptom(r *trial, comparison history.Comparison) symptom {
	// r.burst.last is the time of the last request. The times in the history
	// count from r.began.
	since := r.burst.last.Sub(r.began) - time.Second
	var changes []history.Change
	for _, c := range r.history.Changes {
		if c.Author == service.Controller && c.At >= since {
			changes = append(changes, c)
		}
	}
	if len(changes) > 0 {
		return symptomOf(comparison.Restless(changes))
	}

	text := "the controller keeps sending requests that change nothing, without a pause"
	if len(r.requests) > 0 {
		text += fmt.Sprintf("; the last one was %v", r.requests[len(r.requests)-1].id)
	}
	return symptom{name: "restless requests", text: text}
}

// describe returns the text of the alarm for f, which must have a symptom. test
// is the full name of the test that found it.
func (f finding) describe(test string) string {
	return f.fullName(f.symptoms[0]) +
		section("The fault:", f.trial.describeFault()) +
		f.describeSymptoms() +
		f.describeTimeline() +
		section("To repeat it, in the folder of this test:", commandToRun(test)) +
		section("To accept it, add to the Scenario:", fmt.Sprintf("Accept: %#v", f.fullNames()))
}

// describeSymptoms lists the symptoms. For differences, it adds the writes at
// which the run departs from one without a fault.
func (f finding) describeSymptoms() string {
	var lines []string
	for _, s := range f.symptoms {
		lines = append(lines, s.text)
	}

	step := f.trial.scenario.describeStep(f.step)
	if !f.isDifference {
		return section("In "+step+":", lines...)
	}

	extra, lacking := f.comparison.FirstWrites(f.firstAffectedStep(), f.step)

	// The title names the constant patience, because a difference is reported
	// from a confirming run (see checker.replay). In such a run, the controller
	// had that much extra time to repair it.
	return section(fmt.Sprintf("%.0f minutes after %s:", patience.Minutes(), step), lines...) +
		section("The first write that differs:", extra) +
		section("The first write that is left out:", lacking)
}

// describeTimeline lists the changes that followed the fault, if there was one.
func (f finding) describeTimeline() string {
	if !f.trial.hasFault {
		return ""
	}

	faultAt := f.trial.faultAt
	title := fmt.Sprintf("The changes from the fault at %v on:", faultAt.Round(time.Millisecond))
	if f.trial.plan.fault == lateWatch {
		title = "The changes from that step on:"
	}
	return section(title, f.comparison.Timeline(f.firstAffectedStep(), faultAt)...)
}

// firstAffectedStep returns the step from which the report shows changes.
func (f finding) firstAffectedStep() int {
	if f.trial.plan.fault == lateWatch {
		// The watch is late in all steps, but the earlier ones ended well.
		return f.step
	}
	return f.trial.plan.step
}

// section returns a title on a new line, with the lines indented below it. It
// returns "" if there is nothing to show.
func section(title string, lines ...string) string {
	body := strings.Join(lines, "\n")
	if body == "" {
		return ""
	}
	return fmt.Sprintf("\n%s\n    %s", title, strings.ReplaceAll(body, "\n", "\n    "))
}

// commandToRun returns the shell command that runs only the given test.
func commandToRun(test string) string {
	var pattern []string
	for name := range strings.SplitSeq(test, "/") {
		pattern = append(pattern, "^"+regexp.QuoteMeta(name)+"$")
	}
	return fmt.Sprintf("go test -count=1 -run '%s'", strings.Join(pattern, "/"))
}
