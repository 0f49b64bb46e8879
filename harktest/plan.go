package harktest

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/harktest/internal/service"
)

// plan is the fault of one run. The zero plan has none.
type plan struct {
	fault faultType
	step  int
	// write is set for the faults from refused to overtaken.
	write writeID
	// resource is that of the watch, for lateWatch and brokenWatch. With lostResponse, its watch is late too.
	resource string
}

type faultType uint8

const (
	noFault faultType = iota
	refused
	conflict
	lostResponse
	crashBefore
	crashAfter
	overtaken // the next step comes before the write
	lateWatch
	brokenWatch
	downForOneStep
	downForTwoSteps
	foreground
)

// family returns one fault for all that look alike to a controller: a write fails, or the process starts again.
func (f faultType) family() faultType {
	switch f {
	case conflict, lostResponse:
		return refused
	case crashAfter, downForOneStep, downForTwoSteps:
		return crashBefore
	}
	return f
}

var faultNames = []string{
	"none", "refuse", "conflict", "lose-response", "crash-before", "crash-after", "next-step-before",
	"late-watch", "broken-watch", "down", "down-for-two-steps", "foreground-deletion",
}

// writeID finds a write of one step again in another run.
type writeID struct {
	verb     string
	resource string // with its subresource: "sites.example.com/status"
	name     string // "" counts the writes to any name
	nth      int    // from 1
}

// mayShareObject reports whether another write may go to the same object, by any verb and subresource.
func (w writeID) mayShareObject(other writeID) bool {
	resource, _, _ := strings.Cut(w.resource, "/")
	otherResource, _, _ := strings.Cut(other.resource, "/")
	return resource == otherResource && (w.name == other.name || w.name == "" || other.name == "")
}

func (w writeID) String() string {
	text := strings.TrimSpace(w.verb + " " + w.resource + " " + w.name)
	if w.nth == 1 {
		return fmt.Sprintf("%q", text)
	}
	return fmt.Sprintf("%q number %d", text, w.nth)
}

var notInTestName = regexp.MustCompile(`[^A-Za-z0-9]+`)

// name returns the name of the plan's subtest, which needs no quoting in a pattern.
func (p plan) name() string {
	words := []any{"step", p.step, faultNames[p.fault]}
	if p.fault == lateWatch {
		words = words[2:]
	}
	if p.write.nth > 0 {
		words = append(words, p.write.verb, p.write.resource, p.write.name, p.write.nth)
	}
	if p.fault == lostResponse && p.resource != "" {
		words = append(words, faultNames[lateWatch])
	} else {
		words = append(words, p.resource)
	}
	return strings.Trim(notInTestName.ReplaceAllString(fmt.Sprintln(words...), "-"), "-")
}

// describe returns the fault in a sentence.
func (p plan) describe(s *Scenario) string {
	in := "In " + s.describeStep(p.step) + ", "
	switch p.fault {
	case refused:
		return in + fmt.Sprintf("the server refuses %v once, with the status 500.", p.write)
	case conflict:
		return in + fmt.Sprintf("another writer touches the object just before %v, which gets a conflict.", p.write)
	case lostResponse:
		text := in + fmt.Sprintf("the server carries out %v, but answers with a timeout.", p.write)
		if p.resource != "" {
			text += fmt.Sprintf(" The watch of %s is %v late.", p.resource, watchDelay)
		}
		return text
	case crashBefore:
		return in + fmt.Sprintf("the process crashes just before %v, and starts again %v later.", p.write, restartDelay)
	case crashAfter:
		return in + fmt.Sprintf("the process crashes just after %v, and starts again %v later.", p.write, restartDelay)
	case overtaken:
		return in + fmt.Sprintf("the user goes on with %s just before %v.", s.describeStep(p.step+1), p.write)
	case lateWatch:
		return fmt.Sprintf("The watch of %s is %v late, so the controller's cache is stale.", p.resource, watchDelay)
	case brokenWatch:
		return in + fmt.Sprintf("the watch of %s is broken for %v. The controller then lists again, and sees only the newest state.", p.resource, watchOutage)
	case downForOneStep:
		return fmt.Sprintf("The process is down during %s, and starts %v later.", s.describeStep(p.step), restartDelay)
	case downForTwoSteps:
		return fmt.Sprintf("The process is down during %s and %s, so it sees only the result of both.", s.describeStep(p.step), s.describeStep(p.step+1))
	case foreground:
		return in + "the deletion is in the foreground, as by kubectl delete --cascade=foreground. The owner stays until its children are gone."
	}
	return "There is no fault."
}

// failsWrite reports whether the write of the plan has no effect, and the controller gets an error for it.
func (p plan) failsWrite() bool { return p.fault == refused || p.fault == conflict }

// skipsStep reports whether the plan leaves the controller no time for its step.
func (p plan) skipsStep() bool { return p.fault == overtaken || p.fault == downForTwoSteps }

// disturbs reports whether the fault acts during a step.
func (p plan) disturbs(step int) bool {
	isFaulty := p.fault != noFault && step == p.step
	followsSkipped := p.skipsStep() && step == p.step+1
	return p.delaysWatch() || isFaulty || followsSkipped
}

// delaysWatch reports whether the watch of the plan's resource is late in all steps.
func (p plan) delaysWatch() bool { return p.resource != "" && p.fault != brokenWatch }

// skipsStates reports whether the controller may miss a state that it sees without the fault.
func (p plan) skipsStates() bool { return p.skipsStep() || p.fault == brokenWatch }

// firstAlike is the number of the first writes with the same verb, resource and name in a step that get faults. Of the others
// only the last one does, and each that changes a field which none before it has changed.
const firstAlike = 3

// plansOf returns all plans for a run without a fault.
func plansOf(s *Scenario, reference *trial, baseline *history.Baseline) (plans []plan) {
	for _, w := range chooseWrites(reference.writes, baseline) {
		add := func(fault faultType) { plans = append(plans, plan{fault: fault, step: w.step, write: w.id}) }
		for _, fault := range []faultType{crashAfter, crashBefore, refused, lostResponse} {
			add(fault)
		}
		if w.hasPrecondition {
			add(conflict)
		}
		if w.step > 0 && w.step < len(s.Steps) {
			add(overtaken)
		}
		if w.createsRandomName && reference.watched[w.id.resource] {
			plans = append(plans, plan{fault: lostResponse, step: w.step, write: w.id, resource: w.id.resource})
		}
	}
	changed := changedResources(reference)
	for _, resource := range slices.Sorted(maps.Keys(changed)) {
		plans = append(plans, plan{fault: lateWatch, resource: resource})
		for _, step := range changed[resource] {
			plans = append(plans, plan{fault: brokenWatch, step: step, resource: resource})
		}
	}
	for step := 1; step <= len(s.Steps); step++ {
		plans = append(plans, plan{fault: downForOneStep, step: step})
		if step < len(s.Steps) {
			plans = append(plans, plan{fault: downForTwoSteps, step: step})
		}
		if deletesOwner(reference.history.Changes, step) {
			plans = append(plans, plan{fault: foreground, step: step})
		}
	}
	slices.SortStableFunc(plans, func(a, b plan) int { return cmp.Compare(a.step, b.step) })
	return plans
}

// chooseWrites returns the writes that have changed something, with the ids that find them again.
func chooseWrites(all []sentWrite, baseline *history.Baseline) (chosen []sentWrite) {
	type group struct {
		step int
		id   writeID
	}
	alike := map[group][]sentWrite{}
	var groups []group
	for _, w := range all {
		if !w.hasChanged {
			continue
		}
		if !baseline.IsStableName(w.id.name) {
			w.id = w.anyName
			w.createsRandomName = w.createsRandomName || w.id.verb == "create"
		}
		g := group{w.step, w.id}
		g.id.nth = 0
		if alike[g] == nil {
			groups = append(groups, g)
		}
		alike[g] = append(alike[g], w)
	}
	for _, g := range groups {
		hasChanged := map[string]bool{}
		for i, w := range alike[g] {
			known := len(hasChanged)
			if w.update != nil && g.id.name != "" {
				for _, path := range baseline.ChangedFields(w.update) {
					hasChanged[path] = true
				}
			}
			if i < firstAlike || i == len(alike[g])-1 || len(hasChanged) > known {
				chosen = append(chosen, w)
			}
		}
	}
	return chosen
}

// changedResources returns the steps in which the objects of each watched resource have changed.
func changedResources(reference *trial) map[string][]int {
	steps := map[string][]int{}
	for _, c := range reference.history.Changes {
		if c.Step > 0 && reference.watched[c.Resource] && !slices.Contains(steps[c.Resource], c.Step) {
			steps[c.Resource] = append(steps[c.Resource], c.Step)
		}
	}
	return steps
}

// deletesOwner reports whether the user deletes an object in a step that has had children.
func deletesOwner(changes []history.Change, step int) bool {
	isOwner := map[types.UID]bool{}
	for _, c := range changes {
		if c.New != nil {
			for _, owner := range c.New.Meta().GetOwnerReferences() {
				isOwner[owner.UID] = true
			}
		}
		if c.Step == step && c.Author == service.User && c.IsDeletion() && isOwner[c.Old.Meta().GetUID()] {
			return true
		}
	}
	return false
}
