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

// finding is a defect that one run shows.
type finding struct {
	name  string
	step  int
	lines []string // what is wrong
	// symptoms has the names of all its differences, if another plan may show some of them for the same cause.
	symptoms []string
	// isDifference is set if it comes from the comparison at the checkpoint of step.
	isDifference bool
	comparison   history.Comparison
	first        history.Difference // the most telling one; zero for a panic or an invariant
	plan         plan
	faultAt      time.Duration
	// dropsWrite is set if the write of the plan has failed, and the controller has not changed its object later in that step.
	dropsWrite bool
	// isLoop is set if the controller has not come to rest.
	isLoop bool
}

// hasCauseOf guesses whether a finding has the cause of an earlier one: it has only symptoms of that one, or the same sort of fault
// has done the same harm to the same sort of object.
func (f *finding) hasCauseOf(earlier *finding) bool {
	isNew := func(symptom string) bool { return !slices.Contains(earlier.symptoms, symptom) }
	isPartOf := len(f.symptoms) > 0 && !slices.ContainsFunc(f.symptoms, isNew)
	isSameFault := f.plan.fault.family() == earlier.plan.fault.family() && f.plan.write.resource == earlier.plan.write.resource
	return isPartOf || isSameFault && f.hasHarmOf(earlier)
}

// hasHabitOf guesses whether a finding shows the mistake of another one in another kind: each has dropped a write with the same
// verb, or a fault of each kind's watch has done the same to an object of the same name. The code may be in several places.
func (f *finding) hasHabitOf(other *finding) bool {
	if f.dropsWrite && other.dropsWrite {
		return f.plan.write.verb == other.plan.write.verb
	}
	name, isOfWatch := strings.CutPrefix(f.name, f.verdict()+" "+f.plan.resource+"/")
	return isOfWatch && f.plan.fault == other.plan.fault && other.name == f.verdict()+" "+other.plan.resource+"/"+name
}

func (f *finding) verdict() string {
	verdict, _, _ := strings.Cut(f.name, " ")
	return verdict
}

// repeats reports whether a finding of the same plan confirms another one. The order of a map may decide which of several
// namespaces is hit, and a loop may show in any of its objects.
func (f *finding) repeats(other *finding) bool {
	isLoop := (f.isLoop || other.isLoop) && f.first.Object != "" && other.first.Object != ""
	return f.name == other.name || f.hasHarmOf(other) || isLoop
}

// hasHarmOf reports whether the same is wrong with the same sort of object.
func (f *finding) hasHarmOf(other *finding) bool {
	isSameHarm := f.first.Verdict == other.first.Verdict && f.first.Path == other.first.Path
	return isSameHarm && f.first.Object != "" && f.first.Sort() == other.first.Sort()
}

// maxShownDifferences bounds the lines of a finding.
const maxShownDifferences = 8

// newFinding returns the finding for the differences at a checkpoint. There must be one at least.
func newFinding(step int, differences []history.Difference, comparison history.Comparison) *finding {
	f := &finding{name: differences[0].Name(), first: differences[0], step: step, isDifference: true, comparison: comparison}
	f.isLoop = f.first.Verdict == history.Restless
	for _, d := range differences {
		f.symptoms = append(f.symptoms, d.Name())
	}
	for _, d := range differences[:min(len(differences), maxShownDifferences)] {
		f.lines = append(f.lines, d.String())
	}
	if more := len(differences) - len(f.lines); more > 0 {
		f.lines = append(f.lines, fmt.Sprintf("and %d more", more))
	}
	return f
}

// loop returns the finding for a controller that does not come to rest.
func loop(step int, comparison history.Comparison, d history.Difference) *finding {
	return &finding{name: d.Name(), first: d, step: step, lines: []string{d.String()}, comparison: comparison, isLoop: true}
}

// findWithoutComparing returns a panic, a violation of the invariant or a hot loop of a run, or nil.
func findWithoutComparing(r *trial, compare func(*trial) history.Comparison) *finding {
	switch {
	case r.problem != nil:
		return &finding{name: r.problem.name, step: r.problem.step, lines: strings.Split(r.problem.text, "\n"), comparison: compare(r)}
	case !r.isRunaway:
		return nil
	}
	stopped := fmt.Sprintf("Check has stopped the run there as an endless loop, after %d writes", len(r.writes))
	var last []history.Change
	for _, c := range r.history.Changes {
		if c.Author == service.Controller && c.At >= r.burst.last.Sub(r.began)-time.Second {
			last = append(last, c)
		}
	}
	if len(last) > 0 {
		comparison := compare(r)
		f := loop(r.step, comparison, comparison.Runaway(last))
		f.lines = append(f.lines, stopped)
		return f
	}
	text := "the controller keeps sending requests that change nothing, without a pause"
	if len(r.writes) > 0 {
		w := r.writes[len(r.writes)-1]
		text += fmt.Sprintf("; its last write was %v, with the status %d", w.id, w.code)
	}
	return &finding{name: "restless requests", step: r.step, lines: []string{text, stopped}, comparison: compare(r)}
}

// describe returns the report of an alarm. test is the name of the test that has found it.
func (f *finding) describe(s *Scenario, p plan, test string) string {
	var text strings.Builder
	section := func(title string, lines ...string) {
		fmt.Fprintf(&text, "\n%s\n    %s", title, strings.Join(lines, "\n    "))
	}
	from, timelineTitle := 0, fmt.Sprintf("The changes from the fault at %v on:", f.faultAt.Round(time.Millisecond))
	if p.fault == lateWatch { // it is late in all steps, and the earlier ones have ended well
		from, timelineTitle = f.step, "The changes from that step on:"
	}
	text.WriteString(f.name)
	switch {
	case f.dropsWrite:
		section("The fault:", p.describe(s), "No later write of the controller changes that object in that step.")
	case p.fault != noFault:
		section("The fault:", p.describe(s))
	case f.isDifference:
		section("There is no fault:", "The controller differs from itself, so it has a race, makes a random choice, or keeps state in a package variable.",
			"For a choice, see Scenario.Ignore. Reset a variable in Scenario.Controller.")
	default:
		section("There is no fault:", "This happens in an ordinary run.")
	}
	if !f.isDifference {
		section("In "+s.describeStep(f.step)+":", f.lines...)
	} else {
		when := "After " + s.describeStep(f.step)
		if p.fault != noFault {
			when = fmt.Sprintf("%.0f minutes after %s", patience.Minutes(), s.describeStep(f.step))
		}
		section(when+":", f.lines...)
		firstStep := from
		if !p.delaysWatch() {
			firstStep = p.step
		}
		extra, lacking := f.comparison.FirstWrites(firstStep, f.step)
		if extra != "" {
			section("The first write that differs:", extra)
		}
		if lacking != "" {
			section("The first write that is left out:", lacking)
		}
	}
	if lines := f.comparison.Timeline(from, f.faultAt); p.fault != noFault && len(lines) > 0 {
		section(timelineTitle, lines...)
	}
	var pattern []string
	for name := range strings.SplitSeq(test, "/") {
		pattern = append(pattern, "^"+regexp.QuoteMeta(name)+"$")
	}
	section("To repeat it, in the folder of this test:", fmt.Sprintf("go test -count=1 -run '%s'", strings.Join(pattern, "/")))
	section("To accept it, add to the Scenario:", fmt.Sprintf("Accept: []string{%q}", f.name))
	return text.String()
}
