// Package process lets a process of the benchmark measure its own CPU time and
// memory.
package process

import (
	"io"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// CPUTime returns the sum of user and system time.
func CPUTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic("process: getrusage: " + err.Error()) // it has no way to fail
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// LiveHeap collects the garbage, and returns the size of the heap in bytes.
func LiveHeap() float64 {
	runtime.GC()
	runtime.GC() // frees memory that finalizers and pools held during the first collection

	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// PeakRSS returns the most resident memory so far in bytes, or 0 on systems
// other than Linux.
func PeakRSS() float64 {
	// The line looks like "VmHWM:    1234 kB".
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	if words := strings.Fields(rest); len(words) > 0 {
		kib, _ := strconv.ParseFloat(words[0], 64)
		return kib * 1024
	}
	return 0
}

// WaitUntilIdle lets queued work end, so that it counts for the step that
// caused it.
func WaitUntilIdle() {
	// The process counts as idle when it uses at most 5 % of a core.
	const (
		interval   = 200 * time.Millisecond
		maxIdleCPU = 10 * time.Millisecond
	)
	for {
		before := CPUTime()
		time.Sleep(interval)
		if CPUTime()-before <= maxIdleCPU {
			return
		}
	}
}

// ExitWithParent blocks until a pipe from the parent process ends, and exits.
func ExitWithParent(pipe io.Reader) {
	_, _ = io.Copy(io.Discard, pipe)
	os.Exit(1)
}
