package workqueue

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/logs"
)

const (
	// stuckWithoutTimeout is how long a run without a timeout may always take before it is reported.
	stuckWithoutTimeout = 5 * time.Minute
	// maxUsualDuration bounds Pool.longestSuccess, because one call that has hung for hours says nothing about the others.
	maxUsualDuration = 30 * time.Minute
	// allBusyAfter is how long all workers must be busy with the same runs before the pool looks at their stacks.
	allBusyAfter = 30 * time.Second
	// allBusyPause is the time between two reports of that, because it is usual for a pool with slow work.
	allBusyPause = 10 * time.Minute
)

// Running is a run that has not ended.
type Running[T comparable] struct {
	Item    T
	Started time.Time
	// Stuck is set if the run has not returned PoolOptions.StuckGrace after its context has ended. Without a timeout it is set after
	// 5 minutes, or after 30 s if all workers wait for a mutex. Both times grow to twice the longest successful run, up to an hour,
	// so work that is always slow does not count as stuck.
	Stuck bool
	// Stack is where the run was when it became Stuck, or else when the pool last found all workers busy: see PoolStats.AllBusySince.
	// It has two lines for each call, as in a panic. It is "" for other runs.
	Stack string
}

// activeRun is a run that has not ended. Pool.mu guards it.
type activeRun[T comparable] struct {
	Running[T]
	worker   string      // the value of workerLabel
	watchdog *time.Timer // calls inspect
	again    bool        // the queue has delivered the item again
	timedOut bool        // it is in Counts.Timeouts
}

// stuckAfter returns the duration from which a run is stuck. The caller holds mu.
func (p *Pool[T]) stuckAfter() time.Duration {
	if p.options.Timeout > 0 {
		return min(p.options.Timeout, forever) + min(p.options.StuckGrace, forever)
	}
	return max(stuckWithoutTimeout, 2*p.longestSuccess)
}

// allBusySince returns PoolStats.AllBusySince. The caller holds mu.
func (p *Pool[T]) allBusySince() (since time.Time) {
	for _, run := range p.running {
		if run.Started.After(since) {
			since = run.Started
		}
	}
	if len(p.running) < p.options.Workers || time.Since(since) < p.allBusyAfter {
		return time.Time{}
	}
	return since
}

// inspect looks at a run that takes long. Its watchdog calls it until the run has ended, or has reached stuckAfter.
func (p *Pool[T]) inspect(run *activeRun[T]) {
	p.mu.Lock()
	if p.running[run.Item] != run {
		p.mu.Unlock()
		return
	}
	left := p.stuckAfter() - time.Since(run.Started)
	if left > 0 {
		run.watchdog.Reset(min(left, p.allBusyAfter))
	}
	needsStacks := !p.allBusySince().IsZero() && time.Since(p.stacksTaken) >= p.allBusyAfter
	if needsStacks {
		p.stacksTaken = time.Now()
	}
	p.mu.Unlock()
	if left > 0 && !needsStacks {
		return
	}
	profile := goroutineProfile()
	if left <= 0 {
		p.reportStuck(run, profile)
	}
	if needsStacks {
		p.reportAllBusy(profile)
	}
}

// reportStuck marks and reports a run, unless that has ended or is marked already. profile is from goroutineProfile.
func (p *Pool[T]) reportStuck(run *activeRun[T], profile []string) {
	stack := workerStack(profile, run.worker)
	p.mu.Lock()
	isRunning := p.running[run.Item] == run
	becameStuck := isRunning && !run.Stuck
	if becameStuck {
		run.Stuck = true
		run.Stack = stack
	}
	if isRunning {
		p.countTimeout(run, time.Since(run.Started)) // the run may never end
	}
	stuck := run.Running
	p.mu.Unlock()
	if !becameStuck {
		return
	}
	p.options.Logger.Error("work is stuck", "item", stuck.Item, "running", time.Since(stuck.Started).Round(time.Second), "stack", stuck.Stack)
	if p.options.OnStuck != nil {
		p.options.OnStuck(stuck)
	}
}

// reportAllBusy gives each run its stack, and reports them if that is due.
func (p *Pool[T]) reportAllBusy(profile []string) {
	runs := p.noteStacks(profile)
	if runs == nil {
		return
	}
	busy := make([]logs.Run, len(runs))
	for i, run := range runs {
		busy[i] = logs.Run{Key: fmt.Sprint(run.Item), Started: run.Started, IsStuck: run.Stuck, Stack: run.Stack}
	}
	logs.AllBusy(p.options.Logger, busy)
	if p.options.OnAllBusy != nil {
		p.options.OnAllBusy(runs)
	}
}

// noteStacks gives each run its stack, and marks all as stuck if all wait for a mutex. It returns the runs if a report is due.
func (p *Pool[T]) noteStacks(profile []string) []Running[T] {
	p.mu.Lock()
	runs := slices.Collect(maps.Values(p.running))
	p.mu.Unlock()
	stacks := make([]string, len(runs))
	allWait := true
	for i, run := range runs {
		stacks[i] = workerStack(profile, run.worker)
		allWait = allWait && waitsForMutex(stacks[i])
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	since := p.allBusySince()
	isUnreported := func(run *activeRun[T]) bool { return !run.Stuck }
	if since.IsZero() || !slices.ContainsFunc(runs, isUnreported) {
		return nil
	}
	isLong := time.Since(since) >= 2*p.longestSuccess
	isDeadlock := allWait && isLong && p.options.Timeout <= 0
	for i, run := range runs {
		if !run.Stuck {
			run.Stack = stacks[i]
			run.Stuck = isDeadlock
		}
	}
	if !isDeadlock && time.Since(p.allBusyReported) < allBusyPause {
		return nil
	}
	p.allBusyReported = time.Now()
	return p.runningLocked()
}

// waitsForMutex reports whether the innermost call of a stack waits for a sync.Mutex or a sync.RWMutex.
func waitsForMutex(stack string) bool {
	innermost, _, _ := strings.Cut(stack, "\n")
	return strings.Contains(innermost, "runtime_Semacquire") && strings.Contains(innermost, "Mutex")
}

// countTimeout counts a run once if it has reached PoolOptions.Timeout. The caller holds mu.
func (p *Pool[T]) countTimeout(run *activeRun[T], duration time.Duration) {
	if p.isOverdue(duration) && !run.timedOut {
		run.timedOut = true
		p.counts.Timeouts++
	}
}

// isOverdue reports whether a duration has reached PoolOptions.Timeout.
func (p *Pool[T]) isOverdue(d time.Duration) bool {
	return p.options.Timeout > 0 && d >= p.options.Timeout
}

// workerLabel is the name of the profiler's label that identifies a worker's goroutine.
const workerLabel = "workqueue_worker"

// labelWorker gives the calling goroutine a label, and returns a context with it.
func labelWorker(ctx context.Context, worker string) context.Context {
	ctx = pprof.WithLabels(ctx, pprof.Labels(workerLabel, worker))
	pprof.SetGoroutineLabels(ctx)
	return ctx
}

// goroutineProfile returns the records of the profile of all goroutines. It takes milliseconds.
func goroutineProfile() []string {
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder never fails
	return strings.Split(profile.String(), "\n\n")
}

// workerStack returns the calls of the run on a worker.
func workerStack(profile []string, worker string) string {
	label := fmt.Sprintf("%q:%q", workerLabel, worker)
	var stack string
	for _, record := range profile {
		// Goroutines that a run has started have the label too.
		if strings.Contains(record, label) && (stack == "" || strings.Contains(record, ").runAttempt")) {
			stack = formatCalls(record)
		}
	}
	return cmp.Or(stack, "unknown: the run has replaced the profiler's labels")
}

// formatCalls returns the calls in a record of the profile. Each is a line "#	ADDRESS	FUNCTION	FILE:LINE".
func formatCalls(record string) string {
	var calls strings.Builder
	for line := range strings.SplitSeq(record, "\n") {
		columns := strings.FieldsFunc(line, func(r rune) bool { return r == '\t' })
		if len(columns) == 4 {
			function, _, _ := strings.Cut(columns[2], "+0x")
			fmt.Fprintf(&calls, "%s\n\t%s\n", function, columns[3])
		}
	}
	return calls.String()
}
