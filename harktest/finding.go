package harktest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/harktest/internal/service"
)

// A finding is what is wrong in one run at one step. A finding without symptoms
// means that all is well.
type finding struct {
	trial      *trial
	step       int
	symptoms   []symptom // the most telling one first
	comparison history.Comparison
	// isDifference is set if it comes from the comparison at the checkpoint of step.
	isDifference bool
}

// symptom is one thing that is wrong. Its name is the same in each run that has it.
type symptom struct{ name, text string }

// fullName returns the text of a symptom for Scenario.Accept.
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

// problemsOf returns the panics and the violations of the invariant in a run.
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

// runawayOf returns the finding for a run that was stopped as a hot loop.
func runawayOf(r *trial, comparison history.Comparison) finding {
	// The controller's changes in the last second show what the loop does.
	var last []history.Change
	for _, c := range r.history.Changes {
		if c.Author == service.Controller && c.At >= r.burst.last.Sub(r.began)-time.Second {
			last = append(last, c)
		}
	}

	s := symptom{
		name: "restless requests",
		text: "the controller keeps sending requests that change nothing, without a pause",
	}
	if len(last) > 0 {
		d := comparison.Restless(last)
		s = symptom{d.Name(), d.String()}
	} else if len(r.requests) > 0 {
		s.text += fmt.Sprintf("; the last one was %v", r.requests[len(r.requests)-1].id)
	}
	s.text += fmt.Sprintf("\nCheck has stopped the run there as an endless loop, after %d requests",
		len(r.requests))
	return finding{trial: r, step: r.step, symptoms: []symptom{s}, comparison: comparison}
}

// describe returns the report of an alarm. test is the name of the test that has
// found it.
func (f finding) describe(test string) string {
	r := f.trial
	var text strings.Builder
	section := func(title string, lines ...string) {
		if body := strings.Join(lines, "\n"); body != "" {
			fmt.Fprintf(&text, "\n%s\n    %s", title, strings.ReplaceAll(body, "\n", "\n    "))
		}
	}

	var lines []string
	for _, s := range f.symptoms {
		lines = append(lines, s.text)
	}

	from := r.plan.step
	timelineTitle := fmt.Sprintf("The changes from the fault at %v on:",
		r.faultAt.Round(time.Millisecond))
	if r.plan.fault == lateWatch {
		// The watch is late in all steps, and the earlier ones have ended well.
		from = f.step
		timelineTitle = "The changes from that step on:"
	}

	text.WriteString(f.fullName(f.symptoms[0]))
	section("The fault:", r.describeFault())
	if f.isDifference {
		title := fmt.Sprintf("%.0f minutes after %s:",
			patience.Minutes(), r.scenario.describeStep(f.step))
		section(title, lines...)
		extra, lacking := f.comparison.FirstWrites(from, f.step)
		section("The first write that differs:", extra)
		section("The first write that is left out:", lacking)
	} else {
		section("In "+r.scenario.describeStep(f.step)+":", lines...)
	}
	if r.hasFault {
		section(timelineTitle, f.comparison.Timeline(from, r.faultAt)...)
	}

	var pattern []string
	for name := range strings.SplitSeq(test, "/") {
		pattern = append(pattern, "^"+regexp.QuoteMeta(name)+"$")
	}
	section("To repeat it, in the folder of this test:",
		fmt.Sprintf("go test -count=1 -run '%s'", strings.Join(pattern, "/")))
	section("To accept it, add to the Scenario:", fmt.Sprintf("Accept: %#v", f.fullNames()))
	return text.String()
}
