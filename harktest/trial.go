package harktest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/harktest/internal/service"
)

// The times of a run, which are all virtual.
const (
	// restartDelay is how long a crashed process stays down. It is the kubelet's
	// first backoff.
	restartDelay = 10 * time.Second
	// watchDelay is how far a late watch lags behind.
	watchDelay = 3 * time.Second
	// watchOutage is how long a broken watch stays broken.
	watchOutage = 20 * time.Second
	// clockOffset keeps the ends of steps away from full minutes, at which a
	// controller with a schedule is at work. A bubble begins at midnight.
	clockOffset = 23 * time.Second
	// defaultJobDuration outlasts each fault, so the controller sees every Job
	// running, as it would in a cluster.
	defaultJobDuration = watchOutage + 5*time.Second
	// namespaceDelay is how long Kubernetes leaves a deleted namespace alone, so
	// that all caches see it terminating.
	namespaceDelay = 5 * time.Second
	// stepLimit ends a step that waits for something.
	stepLimit = 10 * time.Minute
	// clusterLag is the time that the simulated cluster takes for each change. So
	// a cache has a change before its effects. It is odd, so that the cluster
	// rarely acts at the same instant as the controller.
	clusterLag = 101 * time.Microsecond
)

// trialOptions say how a scenario is played.
type trialOptions struct {
	plan plan
	// lastStep is the step with which the run ends.
	lastStep int
	// patience is the extra time that the controller gets after lastStep.
	patience time.Duration
	// startsLate keeps the controller down until the last step is done. Steps that
	// need it then fail, which is ignored.
	startsLate bool
	// restartsAtEnd restarts the controller after the last step, and then waits
	// for Scenario.Settle once more.
	restartsAtEnd bool
	// maxChanges ends the run as a hot loop if the controller makes more; 0 means
	// no limit.
	maxChanges int
	// variant shifts the clock and the resourceVersions, which reveals the fields
	// that are derived from them.
	variant int
	// skipsLatency leaves out the latency of requests: see trial.pause.
	skipsLatency bool
	// conflictsByVersion leaves the annotation out of a conflict, because a
	// controller may rightly pass it on to children.
	conflictsByVersion bool
	// annotatesAll gives each new object the annotation of a conflict.
	annotatesAll bool
}

// trial is one run of a scenario. It lives in a bubble. Its results may be read
// when play has returned.
type trial struct {
	trialOptions
	scenario  *Scenario
	documents *documentCache
	server    *Server
	ctx       context.Context // ends with the run
	began     time.Time
	// writing lets the controller's writes pass one at a time. Waiting for a mutex
	// would stop the clock.
	writing chan struct{}
	// runaway is closed when the controller has sent maxBurst requests without a
	// pause, or has exceeded maxChanges.
	runaway chan struct{}

	// mu guards the fields below while the run is in progress.
	mu   sync.Mutex
	step int
	// stepped has a channel for each step that has begun. It is closed when the
	// step has returned.
	stepped map[int]chan struct{}
	inStep  bool     // a Step.Do is running
	process *process // nil while the controller is down

	// isOver is set when the results are complete. What the controller does while
	// it shuts down is not recorded.
	isOver bool

	// counts has the number of requests in this step, and firstSent the time at
	// which each was first sent since the last change of any object. In their
	// keys, nth is 0.
	counts    map[requestID]int
	firstSent map[requestID]time.Time
	burst     burst

	// outage is nil until the watches break, and is closed when they work again.
	outage chan struct{}
	// watches has the watches that the plan may break.
	watches map[*openWatch]bool

	// changes counts the controller's changes.
	changes int
	// isGone has the objects that were removed.
	isGone map[types.UID]bool

	// These are the results.
	history  history.Run
	requests []sentRequest
	errors   []controllerError
	watched  map[string]bool // by resource
	// faultAt is when the fault was injected, if hasFault is set.
	faultAt  time.Duration
	hasFault bool
	// restartedAt is set by restartsAtEnd.
	restartedAt time.Duration
	// failure is set if a step, Setup or Outside has failed, and exit if the
	// controller has returned an error.
	failure, exit error
	// problems has the panics and the violations of the invariant, each name once.
	problems  []problem
	isRunaway bool
}

// play runs the scenario. Call it in a bubble.
func (r *trial) play() {
	time.Sleep(clockOffset + time.Duration(r.variant)*time.Second)

	ctx, cancel := context.WithCancel(context.Background())
	r.ctx = ctx
	r.began = time.Now()
	r.writing = make(chan struct{}, 1)
	r.runaway = make(chan struct{})
	r.stepped = map[int]chan struct{}{}
	r.watches = map[*openWatch]bool{}
	r.isGone = map[types.UID]bool{}
	r.watched = map[string]bool{}
	r.firstSent = map[requestID]time.Time{}
	r.counts = map[requestID]int{}
	r.history.Checkpoints = map[int]history.Checkpoint{}

	if err := r.startServer(); err != nil {
		r.failure = fmt.Errorf("Scenario.Setup: %w", err)
		cancel()
		return
	}

	defer func() {
		r.mu.Lock()
		r.isOver = true
		r.mu.Unlock()
		cancel()

		// Give the controller time to stop while the server is still up.
		time.Sleep(time.Minute)
		r.server.Close()
	}()

	if r.scenario.Others != nil {
		go r.scenario.Others(service.WithAuthor(ctx, service.Others), r.server)
	}
	if r.plan.fault == lateWatch {
		r.noteFault()
	}
	if !r.startsLate {
		r.startProcess()
	}

	for step := 0; step <= r.lastStep; step++ {
		if !r.playStep(step) {
			break
		}
	}

	if r.restartsAtEnd {
		r.killProcess()
		time.Sleep(restartDelay)
		r.restartedAt = time.Since(r.began)
		r.startProcess()
		r.wait(r.scenario.Settle)
	}
}

// playStep does a step with its faults, and waits for the controller. It returns
// false if the run must end.
func (r *trial) playStep(step int) bool {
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
		// The state after a skipped step cannot be that of a run without a fault, so
		// it gets no checkpoint.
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
		r.noteFault()
		r.killProcess()
	}

	lastMissed := p.step
	if p.fault == downForTwoSteps {
		lastMissed++
	}
	startsInStep := isDown && step == lastMissed || r.startsLate && step == r.lastStep
	if startsInStep {
		time.AfterFunc(restartDelay, r.startProcess)
	}

	if p.fault == brokenWatch && step == p.step {
		r.noteFault()
		r.breakWatches()
	}
}

// settle gives the controller the time of a step, and returns the index of the
// first change in the last quarter of that.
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
	if done := r.stepped[step]; done != nil {
		return done
	}

	done := make(chan struct{})
	r.stepped[step] = done
	r.inStep = true

	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(r.ctx, stepLimit)
		defer cancel()

		// If Do calls runtime.Goexit, err keeps this value, and only deferred
		// functions run.
		err := errors.New("it has ended its goroutine, as t.Fatal does: return an error instead")
		defer func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.inStep = false
			if err != nil && !r.isOver && !r.startsLate {
				r.failure = fmt.Errorf("%s: %w", r.scenario.describeStep(step), err)
			}
		}()
		err = r.scenario.Steps[step-1].Do(ctx, r.server)
	}()
	return done
}

// addCheckpoint records the end of a step, with the state outside of the cluster.
func (r *trial) addCheckpoint(step, lastQuarter int) {
	end := history.Checkpoint{LastQuarter: lastQuarter}
	var err error
	if r.scenario.Outside != nil {
		var encoded []byte
		if encoded, err = json.Marshal(r.scenario.Outside()); err == nil {
			// A state of null becomes an empty map, because nil would mean that the
			// scenario has no such state.
			end.Outside = map[string]any{}
			if string(encoded) != "null" {
				end.Outside = nil
				err = json.Unmarshal(encoded, &end.Outside)
			}
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failure = fmt.Errorf("the result of Scenario.Outside: %w", err)
	}
	end.Changes = len(r.history.Changes)
	r.history.Checkpoints[step] = end
}

// noteFault records the time at which the plan's fault was first injected.
func (r *trial) noteFault() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.hasFault {
		r.hasFault = true
		r.faultAt = time.Since(r.began)
	}
}
