package workqueue

import (
	"cmp"
	"context"
	"fmt"
	"runtime/pprof"
	"strings"
	"time"
)

// stuckWithoutTimeout is how long a run without a timeout may take before it is reported.
const stuckWithoutTimeout = 5 * time.Minute

// Running is a run that has not ended.
type Running[T comparable] struct {
	Item    T
	Started time.Time
	// Stuck is set if the run has not returned PoolOptions.StuckGrace after its context has ended. Without a
	// timeout it is set after 5 minutes.
	Stuck bool
	// Stack is where the run was when it became Stuck: two lines for each call, as in a panic.
	Stack string
}

// activeRun is a run that has not ended. Pool.mu guards it.
type activeRun[T comparable] struct {
	Running[T]
	worker string // the value of workerLabel
	again  bool   // the queue has delivered the item again
}

// stuckAfter returns the duration from which a run is stuck.
func (p *Pool[T]) stuckAfter() time.Duration {
	if p.options.Timeout > 0 {
		return min(p.options.Timeout, forever) + min(p.options.StuckGrace, forever)
	}
	return stuckWithoutTimeout
}

// reportStuck marks and reports a run, unless that has ended or is marked already. profile is from goroutineProfile.
func (p *Pool[T]) reportStuck(run *activeRun[T], profile []string) {
	stack := workerStack(profile, run.worker)
	p.mu.Lock()
	becameStuck := p.running[run.Item] == run && !run.Stuck
	if becameStuck {
		run.Stuck = true
		run.Stack = stack
		if p.isOverdue(time.Since(run.Started)) {
			p.counts.Timeouts++ // the run may never end
		}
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
