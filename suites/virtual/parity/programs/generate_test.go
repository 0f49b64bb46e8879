package programs

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// An entry that stands twice in these lists is chosen twice as often.
var (
	actions = []action{
		getTask, getLiveTask, getSibling, listTasks, listTasks, getChild, listChildren, listPods,
		getShared, getShared, listShared,
		keepChild, keepChild, keepChild, keepSecret, keepSecret, keepPods, keepPods,
		keepPassword, keepPassword, keepSet, keepSet,
		annotateTask, writeStatus, stampShared, stampShared, heartbeat,
		callCloud, callCloud, callCloud, pollCloud, work,
	}
	happenings = []happening{
		createTask, editTask, editTask, editTwice, editTwice, breakTask, deleteTask, unselectTask,
		editChild, editChild, deleteChild, moveChild, moveChild, orphanChild, orphanChild, rotateSecret, changeCloud,
		otherWriter, otherWriter, silentWatch, failWrite, throttleLists, expireWatches,
	}
	traits = []trait{
		reportsErrors, alwaysWrites, parksBroken, hasFinalizer, filtersTasks, filtersChildren,
		selectsTasks, oneSelector, twoSelectors, tracksTasks, tracksSecret, oneWorker, adopts, detachesSet,
		adapterQueue, adapterWrap, adapterWrites, oldServer, managedFields,
	}
	changeVerbs = []verb{byUpdate, byPatch, byPatch, byLockedPatch}
)

// generator makes the random choices of one description.
type generator struct {
	*rand.Rand
	description
}

func generate(seed uint64) description {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.chooseTraits()
	g.tasks = g.pick(1, 2, 2, 3, 3, 3, 4, 7)
	g.statusVerb = g.pick(changeVerbs...)
	for range 1 + g.IntN(7) {
		g.addStep()
	}

	g.chooseConditions()
	g.chooseTimeout()
	for range g.IntN(9) {
		g.addEvent(g.pick(happenings...))
	}
	if !g.oneIn(3) {
		g.addEvent(breakTask)
	}
	if g.oneIn(4) {
		g.addEvent(g.pick(restart, failover, failover, crash))
	}
	if g.does(keepSet) {
		g.chooseCompanionsOfSet()
	}
	slices.SortStableFunc(g.events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	return g.description
}

func (g *generator) pick[T any](choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) seconds(choices ...float64) time.Duration {
	return time.Duration(g.pick(choices...) * float64(time.Second))
}

func (g *generator) chooseTraits() {
	for _, t := range traits {
		odds := 3
		switch t {
		case reportsErrors, parksBroken, adopts:
			odds = 2
		case managedFields:
			odds = 8 // They cost more CPU than all the rest of a write.
		}
		if g.oneIn(odds) && !(t == twoSelectors && g.has(oneSelector)) {
			g.traits = append(g.traits, t)
		}
	}
}

// addStep adds a random step. It avoids a write in every reconcile that would
// trigger the next one, because such a program settles nowhere.
func (g *generator) addStep() {
	s := step{action: g.pick(actions...)}
	mayRepeat := s.action == keepChild || s.action == writeStatus || s.action == listTasks
	if g.does(s.action) && !mayRepeat {
		return
	}

	var manners []manner
	switch s.action {
	case keepChild:
		s.verb = g.pick(byUpdate, byPatch, byLockedPatch, byApply, byApply, byDeletion)
		s.child = len(g.steps) + 1
		if s.verb == byApply {
			manners = []manner{everyTime, ifCacheDiffers, ifCacheDiffers}
		}
	case getChild:
		s.child = 1 + g.IntN(3)
	case keepPods:
		s.verb = g.pick(byDeletion, byEviction)
		manners = []manner{oneAtATime, generatedNames}
	case keepSet:
		manners = []manner{inParallel, inParallel}
	case annotateTask, writeStatus:
		s.verb = g.pick(changeVerbs...)
	case stampShared:
		s.verb = g.pick(changeVerbs...)
		s.period = g.seconds(20, 60)
		if !g.has(tracksSecret) {
			manners = []manner{everyTime, everyTime}
		}
	case heartbeat:
		s.period = g.seconds(15, 60)
		if g.has(filtersTasks) {
			manners = []manner{everyTime}
		}
	case callCloud:
		s.failures = g.pick(0, 1, 3, 6)
		if g.has(filtersTasks) {
			manners = []manner{uniqueErrors}
		}
	case pollCloud:
		s.period = g.seconds(5, 15)
	case work:
		s.period = g.seconds(0.05, 0.3, 1)
	}
	s.manner = g.pick(append(manners, "")...)
	g.steps = append(g.steps, s)
}

func (g *generator) watchedResource() resource {
	for {
		if r := g.pick(resources...); g.watches(r) {
			return r
		}
	}
}

func (g *generator) chooseConditions() {
	g.lags = map[resource]time.Duration{}
	for _, r := range resources {
		if g.watches(r) {
			g.lags[r] = g.seconds(0, 0, 0, 0.03, 0.3, 0.3, 1, 1.7, 3, 10)
		}
	}
	if g.oneIn(4) {
		g.listDelay = g.seconds(0.5, 3, 8)
	}
	if g.oneIn(5) {
		g.stamped = g.watchedResource()
	}
}

// chooseTimeout may give the program a timeout, which leaves room for its work and for
// a few slow requests.
func (g *generator) chooseTimeout() {
	if !g.oneIn(3) {
		return
	}
	g.timeout = g.seconds(1, 3, 30) + 4*g.listDelay
	for _, s := range g.steps {
		if s.action == work {
			g.timeout += s.period
		}
	}
}

// addEvent adds an event at a random time, unless the program would not notice it.
func (g *generator) addEvent(what happening) {
	e := event{what: what, at: time.Duration(g.IntN(400)) * 100 * time.Millisecond}
	someTask := taskName(g.IntN(g.tasks))

	isNoticed := true
	switch what {
	case createTask:
		e.task = taskName(g.tasks + len(g.events))
	case editTask, deleteTask:
		e.task = someTask
	case editTwice:
		// The second edit arrives during the reconcile of the first, whatever the lag.
		e.task = someTask
		e.period = g.seconds(0.001, 0.001, 0.04)
	case breakTask:
		e.task = someTask
		e.lasts = g.seconds(0, 2, 30)
		isNoticed = g.does(callCloud)
	case unselectTask:
		e.task = someTask
		e.lasts = g.seconds(0, 2, 20)
		isNoticed = g.has(selectsTasks)
	case editChild, deleteChild, moveChild:
		e.task = someTask
		isNoticed = g.does(keepChild, keepPods, keepPassword, keepSet)
	case orphanChild:
		e.task = someTask
		isNoticed = g.has(adopts) && g.does(keepPassword, keepSet)
	case failWrite:
		e.resource = g.watchedResource()
	case rotateSecret:
		isNoticed = g.readsShared()
	case changeCloud:
		isNoticed = g.does(pollCloud)
	case otherWriter:
		e.resource = g.watchedResource()
		e.period = g.seconds(0.7, 2, 10)
		e.lasts = 10 * e.period
	case silentWatch:
		e.resource = g.watchedResource()
		e.lasts = g.seconds(20, 60, 200)
	case throttleLists:
		e.at = g.pick(0, e.at)
		e.lasts = g.seconds(3, 10, 30)
	case failover, crash:
		e.at += standbyLead + 5*time.Second
	}
	if !isNoticed {
		return
	}
	g.events = append(g.events, e)

	// Two errors in one reconcile would hardly ever meet by chance.
	if what == breakTask && g.has(reportsErrors) && !g.oneIn(3) {
		g.events = append(g.events, event{what: failWrite, at: e.at, resource: tasks})
	}
}

// chooseCompanionsOfSet combines Prune with other features, as far as the peer can follow.
func (g *generator) chooseCompanionsOfSet() {
	if g.oneIn(2) {
		g.traits = append(g.traits, readsOptional)
	}

	// A fetch is a list, which the peer does not need. A filter needs the content of all objects.
	hasQuickLists := g.listDelay == 0 && !g.meets(throttleLists)
	if g.oneIn(2) && hasQuickLists && !g.has(filtersChildren) {
		g.traits = append(g.traits, fetchesSet)
	}

	// A process of the peer does not start while a namespace is forbidden. The other events come
	// when the cache of that namespace has become stale.
	staysUp := !g.meets(restart, failover, crash)
	if hasQuickLists && staysUp && g.isSetDetached() {
		g.addEvent(g.pick(editTask, deleteTask))
		for i := range g.events {
			g.events[i].at += time.Minute
		}
		g.events = append(g.events, event{what: revokeTenant, at: 5 * time.Second})
	}
}

func TestGenerate_usesEveryIngredientInTheDefaultSeeds(t *testing.T) {
	var printed strings.Builder
	for seed := range uint64(defaultSeeds) {
		printed.WriteString(generate(seed + 1).String())
	}

	wanted := slices.Concat(
		asStrings(actions...), asStrings(happenings...), asStrings(traits...),
		asStrings(restart, failover, crash, revokeTenant), asStrings(readsOptional, fetchesSet),
		asStrings(everyTime, ifCacheDiffers, oneAtATime, inParallel, generatedNames, uniqueErrors),
		[]string{"by update", "by merge patch", "by apply", "by deletion", "by eviction"},
		[]string{"is 10s late", "each list takes", "a webhook stamps", "has a timeout"},
	)
	for _, ingredient := range wanted {
		if !strings.Contains(printed.String(), ingredient) {
			t.Errorf("no description has %q", ingredient)
		}
	}
}

func asStrings[T ~string](values ...T) (texts []string) {
	for _, value := range values {
		texts = append(texts, string(value))
	}
	return texts
}
