package programs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// description is all that a seed chooses. It is plain data, so that it can be
// printed and shrunk. The zero value of each field is its simplest case.
type description struct {
	// steps are what one reconcile does, in this order. The first error ends them.
	steps []step
	// statusVerb is how the status is written, at the latest after the last step.
	statusVerb verb
	traits     []trait
	// timeout limits each reconcile, unless it is 0.
	timeout time.Duration

	// tasks is the number of Tasks that exist from the start.
	tasks int
	// lags has the time by which the watch of a kind is late.
	lags map[resource]time.Duration
	// listDelay is the time that each list takes, streamed or not.
	listDelay time.Duration
	// stamped is the kind in which a webhook annotates each write, or "".
	stamped resource
	events  []event
}

// trait is a choice of yes or no, about the program or its cluster.
type trait string

const (
	reportsErrors   trait = "reports its last error in the status"
	alwaysWrites    trait = "writes its status even if that seems unchanged"
	parksBroken     trait = "returns a permanent error for a broken Task"
	hasFinalizer    trait = "has a finalizer, which deletes the resource in the cloud"
	filtersTasks    trait = "ignores updates of a Task that keep its generation"
	filtersChildren trait = "ignores updates of a child's annotations"
	selectsTasks    trait = "watches Tasks with a selector"
	oneSelector     trait = "watches children with one selector"
	twoSelectors    trait = "watches children with two selectors"
	tracksTasks     trait = "reconciles all Tasks when one comes or goes"
	tracksSecret    trait = "reconciles the readers of the shared Secret when it changes"
	oneWorker       trait = "has one worker instead of two"
	adopts          trait = "adopts its password and its set if they have lost their owner"
	detachesSet     trait = "gives its set no owner references, and prunes it in a finalizer if it has one"
	readsOptional   trait = "looks for an object of an optional kind before it prunes, and goes on without the CRD"
	fetchesSet      trait = "on hark.Manager, watches ConfigMaps on demand"

	adapterQueue  trait = "on harkctrl, uses NewQueue"
	adapterWrap   trait = "on harkctrl, uses Wrap"
	adapterWrites trait = "on harkctrl, uses ReadYourWrites"

	oldServer     trait = "runs on a server without streaming lists"
	managedFields trait = "runs on a server that records managedFields for every write"
)

// action is the type of a step.
type action string

const (
	getTask      action = "get its Task again"
	getLiveTask  action = "get its Task from the server"
	getSibling   action = "get another Task"
	listTasks    action = "list the Tasks"
	getChild     action = "get a ConfigMap of its own"
	listChildren action = "list its ConfigMaps"
	listPods     action = "list its pods"
	getShared    action = "get the shared Secret"
	listShared   action = "list the shared Secrets"

	keepChild    action = "keep a ConfigMap up to date"
	keepSecret   action = "create a Secret of its own"
	keepPassword action = "keep a generated password in a Secret"
	keepSet      action = "apply a set of ConfigMaps that are named after its value, and prune the others"
	keepPods     action = "replace its outdated pods"
	annotateTask action = "annotate its Task"
	writeStatus  action = "write the status"
	stampShared  action = "stamp the shared Secret"
	heartbeat    action = "put a heartbeat into the status"

	callCloud action = "call the cloud"
	pollCloud action = "poll the cloud"
	work      action = "work"
)

// verb is a way to write.
type verb string

const (
	byUpdate      verb = "update"
	byPatch       verb = "merge patch"
	byLockedPatch verb = "merge patch with a resourceVersion"
	byApply       verb = "apply"
	byDeletion    verb = "deletion"
	byEviction    verb = "eviction"
)

// step is a part of a reconcile. Each action uses only some of the fields.
type step struct {
	action action
	verb   verb
	// child tells the ConfigMaps of a Task apart.
	child int
	// period is the time between two polls or stamps, or the duration of work.
	period time.Duration
	// failures is the number of calls of the cloud that fail for each Task.
	failures int
	manner   manner
}

// manner is a variant of an action.
type manner string

const (
	everyTime      manner = "in every reconcile"
	ifCacheDiffers manner = "if the library finds that the cached one differs"
	oneAtATime     manner = "one in each reconcile"
	inParallel     manner = "in parallel"
	generatedNames manner = "with generated names"
	uniqueErrors   manner = "with a request ID in each error"
)

// happening is the type of an event.
type happening string

const (
	createTask   happening = "a user creates a Task"
	editTask     happening = "a user edits a Task"
	editTwice    happening = "a user edits a Task twice"
	breakTask    happening = "a user breaks a Task"
	deleteTask   happening = "a user deletes a Task"
	unselectTask happening = "a Task leaves the selector"
	editChild    happening = "somebody edits the ConfigMaps and the password of a Task"
	deleteChild  happening = "somebody deletes a child of each kind of a Task"
	moveChild    happening = "the children of a Task move to the other selector"
	orphanChild  happening = "the password and the set of a Task lose their owner"
	rotateSecret happening = "somebody rotates the shared Secret"
	changeCloud  happening = "the cloud changes"
	otherWriter  happening = "another writer annotates all objects"

	silentWatch   happening = "the watch is silent"
	failWrite     happening = "the next write gets 500"
	throttleLists happening = "lists get 429"
	expireWatches happening = "all watches expire"
	revokeTenant  happening = "a second namespace, whose ConfigMaps are watched too, is forbidden"
	restart       happening = "the process restarts"
	failover      happening = "the leader stops, and a standby takes over"
	crash         happening = "the leader crashes, and a standby takes over"
)

// event is something that happens around the program. Each happening uses only
// some of the fields.
type event struct {
	at       time.Duration
	what     happening
	task     string
	resource resource
	// lasts is the time after which a fault ends, or a user undoes the change. 0
	// means never.
	lasts  time.Duration
	period time.Duration
}

func (d description) has(t trait) bool { return slices.Contains(d.traits, t) }

// does reports whether a step has one of the actions.
func (d description) does(actions ...action) bool {
	return slices.ContainsFunc(d.steps, func(s step) bool { return slices.Contains(actions, s.action) })
}

// meets reports whether one of the happenings occurs.
func (d description) meets(what ...happening) bool {
	return slices.ContainsFunc(d.events, func(e event) bool { return slices.Contains(what, e.what) })
}

// watches reports whether the program needs a kind.
func (d description) watches(r resource) bool {
	switch r {
	case configMaps:
		return d.does(getChild, listChildren, keepChild, keepSet)
	case pods:
		return d.does(listPods, keepPods)
	case secrets:
		return d.readsShared() || d.ownsSecrets()
	}
	return true
}

func (d description) readsShared() bool { return d.does(getShared, listShared, stampShared) }

func (d description) ownsSecrets() bool { return d.does(keepSecret, keepPassword) }

// isSetDetached reports whether detachesSet takes effect. It is a choice for the whole
// kind, and the ConfigMaps of keepChild need their owner references.
func (d description) isSetDetached() bool {
	return d.has(detachesSet) && d.does(keepSet) && !d.does(keepChild)
}

// writesBlindly reports whether the program sends writes that it knows may change nothing.
func (d description) writesBlindly() bool {
	appliesBlindly := func(s step) bool { return s.verb == byApply && s.manner == everyTime }
	return d.has(alwaysWrites) || slices.ContainsFunc(d.steps, appliesBlindly)
}

func (d description) hasStandby() bool { return d.meets(failover, crash) }

// period returns the shortest period of a poll, a heartbeat or a stamp, or 0 if the
// program has none.
func (d description) period() (shortest time.Duration) {
	for _, s := range d.steps {
		if s.action != work && s.period > 0 {
			shortest = min(s.period, cmp.Or(shortest, s.period))
		}
	}
	return shortest
}

func taskName(number int) string { return fmt.Sprint("task-", number) }

func (d description) String() string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }

	line("Each reconcile does this:")
	for i, s := range d.steps {
		line("  %d. %s", i+1, s)
	}
	line("  %d. %s", len(d.steps)+1, step{action: writeStatus, verb: d.statusVerb})
	if len(d.traits) > 0 || d.timeout > 0 {
		line("The program")
	}
	if d.timeout > 0 {
		line("  - has a timeout of %v", d.timeout)
	}
	for _, t := range d.traits {
		line("  - %s", t)
	}

	line("The conditions:")
	line("  - Tasks at the start: %d", d.tasks)
	for _, r := range resources {
		if d.lags[r] > 0 {
			line("  - the watch of %s is %v late", r, d.lags[r])
		}
	}
	if d.listDelay > 0 {
		line("  - each list takes %v", d.listDelay)
	}
	if d.stamped != "" {
		line("  - a webhook stamps all %s", d.stamped)
	}
	for _, e := range d.events {
		line("  - at %v %s", e.at, e)
	}
	return b.String()
}

func (s step) String() string {
	return string(s.action) + unlessZero(" (number %d)", s.child) + unlessZero(", by %s", s.verb) +
		unlessZero(", %v", s.period) + unlessZero(", which fails %d times", s.failures) +
		unlessZero(", %s", s.manner)
}

func (e event) String() string {
	return string(e.what) + unlessZero(" (%s)", e.task) + unlessZero(" (%s)", e.resource) +
		unlessZero(", every %v", e.period) + unlessZero(", for %v", e.lasts)
}

func unlessZero[T comparable](format string, value T) string {
	var zero T
	if value == zero {
		return ""
	}
	return fmt.Sprintf(format, value)
}
