package history

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/gocampus/hark/harktest/internal/service"
)

// isRecord reports whether a field differs only because it records a state that the run has skipped. These rules are for any
// field, so they are narrow: a late start has the same value as a faulty run also if the controller has a defect.
func (c Comparison) isRecord(run, reference *view, d Difference, step int) bool {
	return c.isLeftOver(run, reference, d, step) || c.isCounter(run, reference, d, step)
}

// isLeftOver reports whether a field has the value of the reference from before a deletion by the user, and does not exist after
// a late start. Such is what outlives its owner, if the last change of the owner came just before its deletion.
func (c Comparison) isLeftOver(run, reference *view, d Difference, step int) bool {
	late, isPlayed := c.lateValuesAt(step, d)
	got := run.valuesAt(step, d)
	if !isPlayed || late != nil || got == nil || reference.valuesAt(step, d) == nil {
		return false
	}
	for earlier := range step {
		isLaterDeletion := func(c Change) bool {
			return c.Author == service.User && c.IsDeletion() && earlier < c.Step && c.Step <= step
		}
		if areAlike(got, reference.valuesAt(earlier, d)) && slices.ContainsFunc(reference.Changes, isLaterDeletion) {
			return true
		}
	}
	return false
}

// isCounter reports whether a field counts the versions that the controller has seen, and is lower for that reason. The last step
// that has changed it in the reference has added one, has not asked for that number, and leaves it lower after a late start.
func (c Comparison) isCounter(run, reference *view, d Difference, step int) bool {
	got, hasGot := numberOf(run.valuesAt(step, d))
	want, hasWant := numberOf(reference.valuesAt(step, d))
	if !hasGot || !hasWant || got > want {
		return false
	}
	for step > 1 && slices.Equal(reference.valuesAt(step, d), reference.valuesAt(step-1, d)) {
		step--
	}
	lateValues, _ := c.lateValuesAt(step, d)
	late, hasLate := numberOf(lateValues)
	if !hasLate || late > got {
		return false
	}
	before, hasBefore := numberOf(reference.valuesAt(step-1, d))
	return hasBefore && want == before+1 && !reference.hasUserWritten(want, step)
}

// hasUserWritten reports whether the user has set a field to a number in a step.
func (v *view) hasUserWritten(number, step int) bool {
	for i := range v.Changes {
		if c := &v.Changes[i]; c.Step == step && c.Author == service.User {
			paths, values := v.changedFields(c)
			for _, path := range paths {
				if n, isNumber := numberOf(values[path]); isNumber && n == number {
					return true
				}
			}
		}
	}
	return false
}

// numberOf returns the only value of a field as an integer. It may be in a string.
func numberOf(values []string) (n int, isNumber bool) {
	n, err := strconv.Atoi(strings.Trim(strings.Join(values, ","), `"`))
	return n, err == nil
}

// lateValuesAt is valuesAt for the run in which the controller has started after a step.
func (c Comparison) lateValuesAt(step int, d Difference) (values []string, isPlayed bool) {
	late := c.rules.LateStarts[step]
	if late == nil {
		return nil, false
	}
	return newView(late, c.words, c.keys).valuesAt(step, d), true
}

// valuesAt returns the values of the field of a difference at a checkpoint, or nil.
func (v *view) valuesAt(step int, d Difference) []string {
	return v.fieldsOf(cmp.Or(v.stateAt(step)[d.Object], &group{}))[d.Path]
}
