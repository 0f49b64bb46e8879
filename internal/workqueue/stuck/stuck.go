// Package stuck detects workers that hang, and reports where. A "run" is one
// call of the user's function for an item. The workers of workqueue.Pool, and
// those of controller-runtime under the wrapper harkctrl, tell a Detector when
// each run begins and ends.
//
// Each run has a timer. For example, two workers without a timeout begin their
// first runs at the same time, and neither returns:
//
//   - After 30 s, the detector takes their stacks from a goroutine profile, and
//     reports that all workers are busy. If both wait for a mutex, they count as
//     stuck at once.
//   - Otherwise each is reported as stuck after 5 minutes.
package stuck

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/support/logs"
)

const (
	// stuckWithoutTimeout is the least time after which a run without a timeout
	// counts as stuck, unless all workers are in a deadlock.
	stuckWithoutTimeout = 5 * time.Minute

	// maxUsualDuration bounds Detector.longestSuccess, because one call that has
	// hung for hours says nothing about the others.
	maxUsualDuration = 30 * time.Minute

	// allBusyAfter is how long all workers must be busy with the same runs
	// before the detector looks at their stacks.
	allBusyAfter = 30 * time.Second

	// allBusyPause is the least time between two reports that all workers are
	// busy. That state is usual for a pool with slow work, and must not flood
	// the log. A deadlock is reported regardless.
	allBusyPause = 10 * time.Minute
)

// Run is a run that has not ended.
type Run[T comparable] struct {
	Item    T
	Started time.Time

	// Stuck is set in these cases, and then stays set:
	//
	//   - There is a timeout, and the run has not returned Options.StuckGrace
	//     after it.
	//   - There is no timeout, and the run has taken stuckWithoutTimeout.
	//   - There is no timeout, all workers have been busy for allBusyAfter, and
	//     each waits for a mutex. This is taken for a deadlock.
	//   - ReportAll was called during the run.
	//
	// Work that is always slow must not count as stuck. So in the two cases
	// without a timeout, the time must also have reached twice
	// Detector.longestSuccess.
	Stuck bool

	// Stack is where the run was when it became Stuck, or else when all workers
	// were last found busy. It has two lines for each call, as in a panic. It is
	// "" for other runs.
	Stack string
}

// Options configure a Detector. There are no defaults.
type Options[T comparable] struct {
	// Timeout is the time after which the caller cancels a run; 0 or less means
	// never. The detector itself cancels nothing.
	Timeout time.Duration

	// StuckGrace is how long a run may take to return after Timeout.
	StuckGrace time.Duration

	// Logger gets a line for each report. It must not be nil.
	Logger *slog.Logger

	// OnStuck is called once for a run that becomes stuck, unless that happens by
	// a deadlock of all workers. It is called without a lock, and may be nil.
	OnStuck func(Run[T])

	// OnAllBusy is called with all runs, the oldest first, if all workers are busy
	// or in a deadlock: see allBusyAfter and allBusyPause. It is called without a
	// lock, and may be nil.
	OnAllBusy func([]Run[T])

	// Caller is a suffix of the name of the function that calls user code. It
	// identifies the worker's stack, since goroutines that a run starts inherit
	// the worker's profiler label.
	Caller string
}

// Detector watches the runs of one set of workers. It is safe for concurrent use.
type Detector[T comparable] struct {
	// AllBusyAfter is allBusyAfter, unless a test lowers it before the first run.
	// A test of a deadlock has to run in real time, because the virtual time of
	// testing/synctest stands still while a goroutine waits for a mutex.
	AllBusyAfter time.Duration

	options Options[T]

	mu       sync.Mutex // guards the fields below
	workers  int        // 0 while the number is not known
	running  map[T]*activeRun[T]
	timeouts uint64 // see Stats.Timeouts

	// longestSuccess is the duration of the longest run that has returned no
	// error, but at most maxUsualDuration.
	longestSuccess time.Duration

	// stacksTaken is when inspect last decided to collect the stacks of all busy
	// workers. It is zero before the first time.
	stacksTaken time.Time

	// allBusyReported is when it was last reported that all workers are busy. It
	// is zero before the first time.
	allBusyReported time.Time
}

// New returns a detector.
func New[T comparable](o Options[T]) *Detector[T] {
	return &Detector[T]{AllBusyAfter: allBusyAfter, options: o, running: map[T]*activeRun[T]{}}
}

// SetWorkers sets the number of workers. Before the call, the detector never
// reports that all are busy.
func (d *Detector[T]) SetWorkers(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.workers = n
}

// Begin records the start of a run. worker is the name given to LabelWorker.
// Begin returns false, and does nothing, if the item is already running.
func (d *Detector[T]) Begin(item T, worker string, started time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.running[item] != nil {
		return false
	}

	run := &activeRun[T]{Item: item, Started: started, worker: worker}
	d.running[item] = run
	run.watchdog = time.AfterFunc(min(d.stuckAfter(), d.AllBusyAfter), func() { d.inspect(run) })
	return true
}

// End records the end of a run for which Begin returned true. A duration that
// has reached Options.Timeout counts in Stats.Timeouts. If err is nil, the run
// has succeeded, and its duration tells the detector how slow healthy work can
// be.
func (d *Detector[T]) End(item T, duration time.Duration, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	run := d.running[item]
	delete(d.running, item)
	run.watchdog.Stop()

	d.countTimeout(run, duration)
	if err == nil {
		d.longestSuccess = min(max(d.longestSuccess, duration), maxUsualDuration)
	}
}

// Stats describe the workers at one moment.
type Stats[T comparable] struct {
	Workers int
	Running []Run[T] // the oldest first

	// AllBusySince is the start of the newest run, if all workers have been busy
	// for AllBusyAfter since then. Otherwise it is zero.
	AllBusySince time.Time

	// Timeouts counts the runs that reached Options.Timeout.
	Timeouts uint64
}

// Stats returns the current state.
func (d *Detector[T]) Stats() Stats[T] {
	d.mu.Lock()
	defer d.mu.Unlock()
	return Stats[T]{
		Workers:      d.workers,
		Running:      d.runningLocked(),
		AllBusySince: d.allBusySince(),
		Timeouts:     d.timeouts,
	}
}

// runningLocked returns the runs that have not ended, the oldest first.
func (d *Detector[T]) runningLocked() []Run[T] {
	var running []Run[T]
	for _, run := range d.running {
		running = append(running, run.Run)
	}
	slices.SortFunc(running, func(a, b Run[T]) int { return a.Started.Compare(b.Started) })
	return running
}

// ReportAll marks and reports all runs as stuck. A pool calls it when it gives
// up waiting for them at a shutdown.
func (d *Detector[T]) ReportAll() {
	runs := d.activeRuns()

	// The runs share one profile, because one for each would take seconds.
	profile := goroutineProfile()
	for _, run := range runs {
		d.reportStuck(run, profile)
	}
}

// activeRun is the detector's own record of a run, from Begin to End.
// Detector.mu guards Stuck, Stack and timedOut. The other fields do not change
// after Begin.
type activeRun[T comparable] struct {
	Run[T]
	worker   string      // the value of workerLabel
	watchdog *time.Timer // calls inspect
	timedOut bool        // the run has been counted in Stats.Timeouts
}

// activeRuns returns the runs that have not ended, in no particular order.
func (d *Detector[T]) activeRuns() []*activeRun[T] {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Values(d.running))
}

// stuckAfter returns the duration from which a run is stuck. The caller holds mu.
func (d *Detector[T]) stuckAfter() time.Duration {
	if d.options.Timeout > 0 {
		return d.options.Timeout + d.options.StuckGrace
	}
	return max(stuckWithoutTimeout, 2*d.longestSuccess)
}

// allBusySince returns Stats.AllBusySince. The caller holds mu.
func (d *Detector[T]) allBusySince() (since time.Time) {
	for _, run := range d.running {
		if run.Started.After(since) {
			since = run.Started
		}
	}

	areAllBusy := d.workers > 0 && len(d.running) >= d.workers
	if !areAllBusy || time.Since(since) < d.AllBusyAfter {
		return time.Time{}
	}
	return since
}

// inspect looks at a run that takes long. Its watchdog calls it until the run
// has ended, or has reached stuckAfter.
func (d *Detector[T]) inspect(run *activeRun[T]) {
	d.mu.Lock()
	if d.running[run.Item] != run {
		// The run has ended since the timer fired.
		d.mu.Unlock()
		return
	}

	// Look again after AllBusyAfter at the latest, because the other workers may
	// have become busy by then.
	untilStuck := d.stuckAfter() - time.Since(run.Started)
	if untilStuck > 0 {
		run.watchdog.Reset(min(untilStuck, d.AllBusyAfter))
	}

	// Every run has a watchdog, but only one of them collects the stacks of all.
	needsStacks := !d.allBusySince().IsZero() && time.Since(d.stacksTaken) >= d.AllBusyAfter
	if needsStacks {
		d.stacksTaken = time.Now()
	}
	d.mu.Unlock()

	// A profile is slow, so it is taken only if needed, and outside the lock.
	if untilStuck > 0 && !needsStacks {
		return
	}
	profile := goroutineProfile()
	if untilStuck <= 0 {
		d.reportStuck(run, profile)
	}
	if needsStacks {
		d.reportAllBusy(profile)
	}
}

// reportStuck marks a run as stuck, logs it and calls Options.OnStuck. It
// reports nothing for a run that has ended, or is marked already. profile is
// from goroutineProfile.
func (d *Detector[T]) reportStuck(run *activeRun[T], profile []string) {
	stack := d.workerStack(profile, run.worker)

	d.mu.Lock()
	isRunning := d.running[run.Item] == run
	becameStuck := isRunning && !run.Stuck
	if becameStuck {
		run.Stuck = true
		run.Stack = stack
	}
	if isRunning {
		// Count the timeout now, because the run may never end.
		d.countTimeout(run, time.Since(run.Started))
	}
	stuck := run.Run // a copy, for use outside the lock
	d.mu.Unlock()

	if !becameStuck {
		return
	}
	d.options.Logger.Error("work is stuck", "item", stuck.Item,
		"running", time.Since(stuck.Started).Round(time.Second),
		"hint", logs.StuckHint, "stack", stuck.Stack)
	if d.options.OnStuck != nil {
		d.options.OnStuck(stuck)
	}
}

// reportAllBusy handles the finding that all workers are busy. If markAllBusy
// decides that a report is due, it logs the runs and calls Options.OnAllBusy.
func (d *Detector[T]) reportAllBusy(profile []string) {
	runs := d.markAllBusy(profile)
	if runs == nil {
		return
	}

	busy := make([]logs.Run, len(runs))
	for i, run := range runs {
		busy[i] = logs.Run{
			Key:     fmt.Sprint(run.Item),
			Started: run.Started,
			IsStuck: run.Stuck,
			Stack:   run.Stack,
		}
	}

	logs.AllBusy(d.options.Logger, busy)
	if d.options.OnAllBusy != nil {
		d.options.OnAllBusy(runs)
	}
}

// markAllBusy sets the Stack of each run that is not stuck yet, and marks these
// runs as stuck if the workers are in a deadlock. If a report is due, it notes
// the time of that report and returns all runs. Otherwise it returns nil.
func (d *Detector[T]) markAllBusy(profile []string) []Run[T] {
	runs := d.activeRuns()

	// Search the profile outside the lock.
	stacks := make([]string, len(runs))
	allWait := true
	for i, run := range runs {
		stacks[i] = d.workerStack(profile, run.worker)
		allWait = allWait && waitsForMutex(stacks[i])
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	since := d.allBusySince()
	if since.IsZero() {
		return nil // a worker has finished meanwhile
	}
	isUnreported := func(run *activeRun[T]) bool { return !run.Stuck }
	if !slices.ContainsFunc(runs, isUnreported) {
		return nil // each run has already been reported as stuck
	}

	// Workers may also wait for a mutex that slow work holds. So this counts as
	// a deadlock only if it lasts much longer than successful runs do. If there
	// is a timeout, that alone decides.
	isLong := time.Since(since) >= 2*d.longestSuccess
	isDeadlock := allWait && isLong && d.options.Timeout <= 0
	for i, run := range runs {
		if !run.Stuck {
			run.Stack = stacks[i]
			run.Stuck = isDeadlock
		}
	}

	if !isDeadlock && time.Since(d.allBusyReported) < allBusyPause {
		return nil
	}
	d.allBusyReported = time.Now()
	return d.runningLocked()
}

// countTimeout counts a run once if it has reached Options.Timeout. The caller
// holds mu.
func (d *Detector[T]) countTimeout(run *activeRun[T], duration time.Duration) {
	isOverdue := d.options.Timeout > 0 && duration >= d.options.Timeout
	if isOverdue && !run.timedOut {
		run.timedOut = true
		d.timeouts++
	}
}
