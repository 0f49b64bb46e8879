package harktest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/harktest/internal/rbac"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// A trial is one run of a scenario under Check, with the fault that its plan
// describes, if any. It starts a server and the controller, performs the steps,
// and records what happens. It runs in a testing/synctest bubble, so waiting
// costs no real time.
//
// Step 0 is the start of the controller, and the steps of the scenario count
// from 1. The trial injects the faults that concern a whole step; those of
// single requests are left to the process.
type trial struct {
	// These are the input, and never change.
	trialOptions
	scenario  *Scenario
	documents *documentCache

	// These are set by play before the controller starts.
	server *Server
	ctx    context.Context // ends with the run
	began  time.Time
	// writing is a semaphore that lets the controller's writes pass one at a time.
	// Waiting for a mutex would stop the clock.
	writing chan struct{}
	// runaway is closed when isRunaway is set.
	runaway chan struct{}

	// mu guards the fields below. Once play has returned, the results may be read
	// without it.
	mu sync.Mutex
	trialProgress
	trialResults
}

// trialOptions say how a scenario is played.
type trialOptions struct {
	// plan is the fault to inject, if any.
	plan plan
	// variant numbers the runs of a baseline, from 0. Each variant starts with a
	// later clock and higher resourceVersions, which reveals the fields that are
	// derived from these.
	variant int
	// skipsLatency leaves out most of the latency of requests: see simulateLatency.
	skipsLatency bool

	// lastStep is the step with which the run ends.
	lastStep int
	// patience is the extra time that the controller gets after lastStep.
	patience time.Duration
	// maxChanges ends the run as a hot loop once the controller has made more
	// changes than this; 0 means no limit.
	maxChanges int

	// startsLate keeps the controller down until the last step has taken place.
	// Steps that need the controller then fail, which is ignored.
	startsLate bool
	// restartsAtEnd restarts the controller after the last step, and then waits
	// for Scenario.Settle once more.
	restartsAtEnd bool

	// A conflict is normally caused by adding an annotation. conflictsByVersion
	// changes only the resourceVersion instead, because a controller may rightly
	// pass the annotation on to children.
	conflictsByVersion bool
	// annotatesAll adds the annotation of a conflict to every new object. That
	// shows whether the controller removes it even without a conflict: see
	// checkForeignChange.
	annotatesAll bool
}

// trialProgress is the working state of a trial.
type trialProgress struct {
	step   int  // the current one
	inStep bool // a Step.Do is running
	// stepDone holds a channel for each step that has begun. It is closed when the
	// step returns.
	stepDone map[int]chan struct{}
	// isOver is set when the results are complete. What the controller does while
	// it shuts down is not recorded.
	isOver bool

	process           *process // nil while the controller is down
	controllerChanges int      // how many changes all processes of the run have made
	burst             burst    // the latest series of requests, which reveals a hot loop

	// counts holds how often each request was sent in this step. In its keys, nth
	// is 0.
	counts map[requestID]int
	// firstSent holds when each request was first sent since the last recorded
	// change, which reveals polling. In its keys, nth is 0 too.
	firstSent map[requestID]time.Time

	// watches holds the watches that the plan may break.
	watches map[*openWatch]bool
	// outage is nil until those watches break, and is closed when they work
	// again.
	outage chan struct{}
}

// trialResults is what a trial records. Its times count from trial.began.
type trialResults struct {
	history  history.Run
	requests []sentRequest
	watched  map[string]bool    // the resources that the controller watched
	isGone   map[types.UID]bool // the objects that were removed

	loadedRBAC  []runtime.Object         // the roles and bindings of Scenario.Setup
	permissions map[rbac.Permission]bool // what the controller's requests needed
	writes      []recordedWrite          // the controller's creations and updates

	hasFault    bool          // the fault of the plan was injected
	faultAt     time.Duration // when that first happened
	restartedAt time.Duration // when trialOptions.restartsAtEnd took effect, or 0

	failure   error // from a step, Scenario.Setup or Scenario.Outside
	exitErr   error // the last error that Scenario.Controller returned by itself
	errors    []controllerError
	problems  []problem // panics and violations of the invariant
	isRunaway bool      // the run was stopped as a hot loop
}

// These times are virtual, like all times of a trial.
const (
	// clockOffset keeps the ends of steps away from full minutes, at which a
	// controller with a schedule is at work. A bubble begins at midnight.
	clockOffset = 23 * time.Second
	// stepLimit is the timeout of a Step.Do.
	stepLimit = 10 * time.Minute
)

// play runs the scenario. It must be called in a bubble.
func (r *trial) play() {
	time.Sleep(clockOffset + time.Duration(r.variant)*time.Second)

	ctx, cancel := context.WithCancel(context.Background())
	r.init(ctx)
	if err := r.startServer(); err != nil {
		r.failure = fmt.Errorf("Scenario.Setup: %w", err)
		cancel()
		return
	}
	defer r.shutDown(cancel)

	if r.scenario.Others != nil {
		go r.scenario.Others(service.WithAuthor(ctx, service.Others), r.server)
	}
	if r.plan.fault == lateWatch {
		// This fault lasts for the whole run.
		r.recordFault()
	}
	if !r.startsLate {
		r.startProcess()
	}

	for step := range r.lastStep + 1 {
		if ok := r.playStep(step); !ok {
			break
		}
	}

	if r.restartsAtEnd {
		r.restartAndSettle()
	}
}

// init prepares the state of the run. The channels must be made in the bubble,
// or waiting for them would stop its clock.
func (r *trial) init(ctx context.Context) {
	r.ctx = ctx
	r.began = time.Now()
	r.writing = make(chan struct{}, 1)
	r.runaway = make(chan struct{})

	r.stepDone = map[int]chan struct{}{}
	r.watches = map[*openWatch]bool{}
	r.isGone = map[types.UID]bool{}
	r.watched = map[string]bool{}
	r.permissions = map[rbac.Permission]bool{}
	r.firstSent = map[requestID]time.Time{}
	r.counts = map[requestID]int{}
	r.history.Checkpoints = map[int]history.Checkpoint{}
}

// restartAndSettle restarts the controller, and gives it the time of one step.
func (r *trial) restartAndSettle() {
	r.killProcess()
	time.Sleep(restartDelay)

	r.restartedAt = time.Since(r.began)
	r.startProcess()
	r.wait(r.scenario.Settle)
}

// shutDown stops the recording, the controller and the server, in this order.
func (r *trial) shutDown(cancel context.CancelFunc) {
	r.mu.Lock()
	r.isOver = true
	r.mu.Unlock()
	cancel()

	// Give the controller time to stop while the server is still up.
	time.Sleep(time.Minute)
	r.server.Close()
}

// playStep does a step with its faults, waits for the controller, and records a
// checkpoint. It returns false if the run must end, because something has
// failed or the controller is in a hot loop.
func (r *trial) playStep(step int) bool {
	// Requests are numbered within their step, so that a plan finds its request
	// even if an earlier step took more or fewer requests this time.
	r.mu.Lock()
	r.step = step
	clear(r.counts)
	r.mu.Unlock()

	r.injectBefore(step)
	if step > 0 {
		<-r.beginStep(step)
	}

	r.mu.Lock()
	hasFailed := r.failure != nil
	r.mu.Unlock()
	if hasFailed {
		return false
	}

	wait := r.scenario.Settle
	if step == r.lastStep {
		wait += r.patience
	}
	lastQuarter := r.settle(wait)
	if r.plan.skipsStep() && step == r.plan.step {
		// The next step began before the controller had finished this one. This
		// state cannot match that of a run without a fault, so it gets no
		// checkpoint, which is where runs are compared.
		return !r.hasRunAway()
	}

	r.checkInvariant()
	r.addCheckpoint(step, lastQuarter)
	return !r.hasRunAway()
}

// injectBefore injects the faults that begin or end with a step.
func (r *trial) injectBefore(step int) {
	p := r.plan
	isDown := p.fault == downForOneStep || p.fault == downForTwoSteps
	if isDown && step == p.step {
		r.recordFault()
		r.killProcess()
	}

	lastMissed := p.step
	if p.fault == downForTwoSteps {
		lastMissed++
	}
	endsDowntime := isDown && step == lastMissed
	isLateStart := r.startsLate && step == r.lastStep
	if endsDowntime || isLateStart {
		// The step begins as soon as this function returns, so it takes place while
		// the process is still down.
		time.AfterFunc(restartDelay, r.startProcess)
	}

	if p.fault == brokenWatch && step == p.step {
		r.recordFault()
		r.breakWatches()
	}
}

// settle lets the controller work for the given time. It returns the index of
// the first change in the last quarter of that time, by which the controller
// should have come to rest.
func (r *trial) settle(wait time.Duration) (lastQuarter int) {
	r.wait(wait * 3 / 4)
	r.mu.Lock()
	lastQuarter = len(r.history.Changes)
	r.mu.Unlock()
	r.wait(wait / 4)
	return lastQuarter
}

// wait sleeps for d, or until the run turns out to be a hot loop.
func (r *trial) wait(d time.Duration) {
	select {
	case <-time.After(d):
	case <-r.runaway:
	}
}

func (r *trial) hasRunAway() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isRunaway
}

// beginStep begins a step, unless a fault has already begun it early. The
// returned channel is closed when the step has returned.
func (r *trial) beginStep(step int) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if done := r.stepDone[step]; done != nil {
		return done
	}

	done := make(chan struct{})
	r.stepDone[step] = done
	r.inStep = true

	go func() {
		defer close(done)
		r.doStep(step)
	}()
	return done
}

// doStep calls the Do function of a step, and records its failure.
func (r *trial) doStep(step int) {
	ctx, cancel := context.WithTimeout(r.ctx, stepLimit)
	defer cancel()

	// If Do calls runtime.Goexit, err keeps this value, and only deferred
	// functions run.
	err := errors.New("it has ended its goroutine, as t.Fatal does: return an error instead")
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.inStep = false

		// The end of the run cancels a step that is still going on. Before a late
		// start, a step may need an object that only the controller would have
		// created.
		mayFail := r.isOver || r.startsLate
		if err != nil && !mayFail {
			r.failure = fmt.Errorf("%s: %w", r.scenario.describeStep(step), err)
		}
	}()
	err = r.scenario.Steps[step-1].Do(ctx, r.server)
}

// addCheckpoint records the end of a step, with the state outside of the cluster.
func (r *trial) addCheckpoint(step, lastQuarter int) {
	outside, err := r.outsideState()

	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failure = fmt.Errorf("the result of Scenario.Outside: %w", err)
	}
	r.history.Checkpoints[step] = history.Checkpoint{
		Changes:     len(r.history.Changes),
		LastQuarter: lastQuarter,
		Outside:     outside,
	}
}

// outsideState returns the result of Scenario.Outside as decoded JSON, or nil
// if the scenario has no such function.
func (r *trial) outsideState() (any, error) {
	if r.scenario.Outside == nil {
		return nil, nil
	}

	// Going through JSON also makes a copy, which later steps cannot change.
	encoded, err := json.Marshal(r.scenario.Outside())
	if err != nil {
		return nil, err
	}
	if string(encoded) == "null" {
		// A nil result would mean that there is nothing to compare. This state is
		// merely empty, as with a nil map.
		return map[string]any{}, nil
	}

	var state any
	err = json.Unmarshal(encoded, &state)
	return state, err
}

// recordFault records the time at which the plan's fault was first injected.
func (r *trial) recordFault() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.hasFault {
		r.hasFault = true
		r.faultAt = time.Since(r.began)
	}
}
