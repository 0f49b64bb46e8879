package harktest

import (
	"cmp"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file decides which faults Check tries. It derives them from the
// reference, a run of the scenario without a fault: what the controller sent
// there can fail, and what it watched can be stale. Each fault is described by
// a plan.

// plansOf returns all plans for a scenario, in the order of their steps.
func plansOf(s *Scenario, reference *trial, baseline *history.Baseline) (plans []plan) {
	for _, sent := range reference.requests {
		plans = append(plans, plansForRequest(s, reference, baseline, sent)...)
	}
	plans = append(plans, plansForWatches(reference)...)
	plans = append(plans, plansForSteps(s, reference)...)

	slices.SortStableFunc(plans, func(a, b plan) int { return cmp.Compare(a.step, b.step) })
	return plans
}

// plansForRequest returns the faults of one request.
func plansForRequest(
	s *Scenario, reference *trial, baseline *history.Baseline, sent sentRequest,
) (plans []plan) {
	// A random name does not come again in the next run, so such a request is
	// identified only by its position, as in "the second creation of a pod".
	hasRandomName := !baseline.IsStableName(sent.id.name)
	if hasRandomName {
		sent.id = sent.anyName
	}

	add := func(fault faultType) {
		plans = append(plans, plan{fault: fault, step: sent.step, request: sent.id})
	}
	addWithLateWatch := func(fault faultType) {
		resource := sent.id.mainResource()
		if reference.watched[resource] {
			p := plan{fault: fault, step: sent.step, request: sent.id, watchedResource: resource}
			plans = append(plans, p)
		}
	}

	// For a request that changed nothing, such as a read, the only fault is a
	// refusal. It is not tried at the start (step 0), because a process may exit
	// after any error there. Nor is it tried for a poll, which merely repeats an
	// earlier request.
	if !sent.hasChanged {
		if sent.step > 0 && !sent.isPoll {
			add(refused)
		}
		return plans
	}

	for _, fault := range []faultType{crashAfter, crashBefore, refused, lostResponse} {
		add(fault)
	}
	if sent.hasPrecondition {
		add(conflict)
	}

	// The user's next step can overtake the write, except at the controller's
	// start and in the last step.
	if sent.step > 0 && sent.step < len(s.Steps) {
		add(overtaken)
		// With a late watch, the next step meets a cache that lacks this write.
		addWithLateWatch(overtaken)
	}

	// If neither the response nor the cache shows a new object, the controller may
	// create it again. With a random name, the server does not reject that.
	createsRandomName := sent.hasGenerateName || (hasRandomName && sent.id.verb == "create")
	if createsRandomName {
		addWithLateWatch(lostResponse)
	}
	return plans
}

// plansForWatches returns the faults of the watches that have events to deliver.
func plansForWatches(reference *trial) (plans []plan) {
	changed := changedResources(reference)
	for _, resource := range slices.Sorted(maps.Keys(changed)) {
		plans = append(plans, plan{fault: lateWatch, watchedResource: resource})
		for _, step := range changed[resource] {
			plans = append(plans, plan{fault: brokenWatch, step: step, watchedResource: resource})
		}
	}
	return plans
}

// changedResources returns the steps in which the objects of each watched
// resource have changed. It leaves out step 0, which is the setup and the start
// of the controller.
func changedResources(reference *trial) map[string][]int {
	steps := map[string][]int{}
	for _, c := range reference.history.Changes {
		isWatchedInStep := c.Step > 0 && reference.watched[c.Resource]
		if isWatchedInStep && !slices.Contains(steps[c.Resource], c.Step) {
			steps[c.Resource] = append(steps[c.Resource], c.Step)
		}
	}
	return steps
}

// plansForSteps returns the faults that affect whole steps.
func plansForSteps(s *Scenario, reference *trial) (plans []plan) {
	for step := 1; step <= len(s.Steps); step++ {
		plans = append(plans, plan{fault: downForOneStep, step: step})
		if step < len(s.Steps) {
			plans = append(plans, plan{fault: downForTwoSteps, step: step})
		}
		if deletesOwner(reference.history.Changes, step) {
			plans = append(plans, plan{fault: foreground, step: step})
		}
	}
	return plans
}

// deletesOwner reports whether, in a step, the user deletes an object that has
// had children, and does not orphan them.
func deletesOwner(changes []history.Change, step int) bool {
	isOwner := map[types.UID]bool{}
	for _, c := range changes {
		if c.New != nil {
			for _, owner := range c.New.Meta().GetOwnerReferences() {
				isOwner[owner.UID] = true
			}
		}

		isDeletionInStep := c.Step == step && c.IsDeletionByUser()
		if isDeletionInStep && isOwner[c.Old.Meta().GetUID()] && !orphansChildren(&c) {
			return true
		}
	}
	return false
}

// orphansChildren reports whether a deletion has the propagation policy Orphan.
func orphansChildren(deletion *history.Change) bool {
	return deletion.New != nil &&
		slices.Contains(deletion.New.Meta().GetFinalizers(), metav1.FinalizerOrphanDependents)
}

// earlyDeletions returns shortened scenarios, in which a creation is followed
// at once by the later step that deletes the object. For example, the steps
// "create, scale, upgrade, delete" yield "create, delete". There is at most one
// such scenario for each creating step.
func earlyDeletions(s *Scenario, reference *trial) (scenarios [][]Step) {
	createdIn := map[types.UID]int{}
	isShortened := map[int]bool{} // by the step of the creation
	for _, c := range reference.history.Changes {
		if c.Author != service.User {
			continue
		}

		switch {
		case c.Old == nil:
			createdIn[c.New.Meta().GetUID()] = c.Step
		case c.IsDeletion():
			// creation is 0 for an object that no step created. A deletion in the
			// very next step needs no shortened scenario, because the plans of the
			// full scenario already let that deletion overtake the creation.
			creation := createdIn[c.Old.Meta().GetUID()]
			hasStepsBetween := creation > 0 && c.Step > creation+1
			if hasStepsBetween && !isShortened[creation] {
				isShortened[creation] = true

				// Steps count from 1, so the slice ends with the creation.
				steps := append(slices.Clone(s.Steps[:creation]), s.Steps[c.Step-1])
				scenarios = append(scenarios, steps)
			}
		}
	}
	return scenarios
}
