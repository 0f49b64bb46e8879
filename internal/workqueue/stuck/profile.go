package stuck

import (
	"cmp"
	"context"
	"fmt"
	"runtime/pprof"
	"strings"
)

// This file finds the stack of a worker from another goroutine. Each worker
// gives itself a profiler label, and the Detector looks for that label in a
// goroutine profile.

// workerLabel is the name of the profiler's label that identifies a worker's
// goroutine.
const workerLabel = "workqueue_worker"

// LabelWorker labels the calling goroutine with the name of a worker, which
// must be unique in the process. It returns a context with that label, so that
// code which adds labels of its own through that context keeps this one.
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
	const textWithLabels = 1 // the debug level of WriteTo

	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, textWithLabels) // a Builder never fails
	return strings.Split(profile.String(), "\n\n")
}

// workerStack returns the stack of the named worker, as formatCalls writes it.
// If no goroutine in the profile has the worker's label, it returns a sentence
// that says so.
func (d *Detector[T]) workerStack(profile []string, worker string) string {
	label := fmt.Sprintf("%q:%q", workerLabel, worker)
	var stack string
	for _, record := range profile {
		if !strings.Contains(record, label) {
			continue
		}

		// Goroutines that the worker has started inherit its label, so several
		// records may match. The worker's own is the one that contains
		// Options.Caller, which the profile prints with an offset such as
		// "+0x1f".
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
