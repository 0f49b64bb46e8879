package stuck

import (
	"cmp"
	"context"
	"fmt"
	"runtime/pprof"
	"strings"
)

// workerLabel is the name of the profiler's label that identifies a worker's
// goroutine.
const workerLabel = "workqueue_worker"

// LabelWorker gives the calling goroutine a label, and returns a context with it.
func LabelWorker(ctx context.Context, worker string) context.Context {
	ctx = pprof.WithLabels(ctx, pprof.Labels(workerLabel, worker))
	pprof.SetGoroutineLabels(ctx)
	return ctx
}

// goroutineProfile returns the records of the profile of all goroutines. It
// takes milliseconds.
//
// Go has no API for the stack of another goroutine, and runtime.GoroutineProfile
// lacks the labels that identify a worker. So this package parses the profile's
// text, whose format Go does not promise. The binary format would need a further
// dependency.
func goroutineProfile() []string {
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder never fails
	return strings.Split(profile.String(), "\n\n")
}

// workerStack returns the calls of the run on a worker.
func (d *Detector[T]) workerStack(profile []string, worker string) string {
	label := fmt.Sprintf("%q:%q", workerLabel, worker)
	var stack string
	for _, record := range profile {
		// Goroutines that a run has started inherit the label, so prefer the
		// record that has Options.Caller.
		if !strings.Contains(record, label) {
			continue
		}
		if stack == "" || strings.Contains(record, d.options.Caller+"+0x") {
			stack = formatCalls(record)
		}
	}
	return cmp.Or(stack, "unknown: the run has replaced the profiler's labels")
}

// formatCalls returns the calls in a record of the profile, with two lines for
// each, as in a panic. In the record, a call is a line with four columns that
// are separated by tabs:
//
//	#   ADDRESS   FUNCTION+OFFSET   FILE:LINE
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

// waitsForMutex reports whether the innermost call of a stack waits for a
// sync.Mutex or a sync.RWMutex. A profile does not say what a goroutine waits
// for, so this goes by the names of the runtime's private functions.
func waitsForMutex(stack string) bool {
	innermost, _, _ := strings.Cut(stack, "\n")
	return strings.Contains(innermost, "runtime_Semacquire") && strings.Contains(innermost, "Mutex")
}
